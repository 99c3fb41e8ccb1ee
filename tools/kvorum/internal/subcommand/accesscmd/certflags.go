package accesscmd

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// certFlags are the flags of kvorum cert.
type certFlags struct {
	dir, name  string
	hosts      []string
	crlFiles   []string
	days       int
	all, force bool
	none       bool
}

func (f certFlags) life() time.Duration { return time.Duration(f.days) * 24 * time.Hour }

// readLists loads the revocation lists of --crl-file into the CA.
func (f certFlags) readLists(a *authority.Authority) error {
	for _, path := range f.crlFiles {
		if err := a.ReadRevocations(path); err != nil {
			return fmt.Errorf("--crl-file: %w", err)
		}
	}
	return nil
}

// renew renews the certificates that are due and not revoked, and lists the revoked certificates on stderr.
func (f certFlags) renew(s *subcommand.Session, a *authority.Authority) (renewed []string, err error) {
	if err := f.readLists(a); err != nil {
		return nil, err
	}
	revoked, err := a.Revoked()
	if err != nil {
		return nil, err
	}
	for _, path := range revoked {
		s.Logf("%s is revoked and is not renewed: delete it, or issue a certificate with a new key with --force", path)
	}
	return a.Renew(f.all, f.life())
}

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
