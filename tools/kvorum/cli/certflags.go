package cli

import (
	"errors"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/certs/authority"
)

// certFlags are those of kvorum cert.
type certFlags struct {
	dir, name  string
	hosts      []string
	days       int
	all, force bool
}

func (f certFlags) life() time.Duration { return time.Duration(f.days) * 24 * time.Hour }

func (f certFlags) request(kind certs.Kind, name string) authority.Request {
	r := authority.Request{Kind: kind, Name: name, Life: f.life()}
	if kind == certs.User {
		return r
	}
	for _, h := range f.hosts {
		r.Hosts = append(r.Hosts, strings.TrimSpace(h))
	}
	if len(r.Hosts) == 0 {
		r.Hosts = []string{name, "localhost", "127.0.0.1", "::1"}
	}
	return r
}

// joinLines puts joined errors on one line.
func joinLines(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(strings.ReplaceAll(err.Error(), "\n", "; "))
}
