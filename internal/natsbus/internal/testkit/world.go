package testkit

import (
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// World has certificates of one CA.
type World struct {
	t  *testing.T
	CA *authority.Authority
}

// NewWorld creates a CA.
func NewWorld(t *testing.T) World {
	t.Helper()
	ca, err := authority.Create(t.TempDir(), false)
	must.OK(t, err)
	return World{t, ca}
}

// Source issues a certificate and loads it.
func (w World) Source(kind certs.Kind, name string) *certs.Source {
	w.t.Helper()
	request := authority.Request{Kind: kind, Name: name}
	if kind != certs.User {
		request.Hosts = []string{"127.0.0.1"}
	}
	files, err := w.CA.Issue(request, true)
	must.OK(w.t, err)
	// A source reloads its files, which the next certificate with that name would replace.
	dir := w.t.TempDir()
	for _, path := range []*string{&files.Cert, &files.Key} {
		moved := filepath.Join(dir, filepath.Base(*path))
		must.OK(w.t, os.Rename(*path, moved))
		*path = moved
	}
	source, err := files.Load(slog.New(slog.DiscardHandler))
	must.OK(w.t, err)
	return source
}

// Node returns the configuration for a node's routes.
func (w World) Node(name string) *tls.Config {
	w.t.Helper()
	c, err := w.Source(certs.Node, name).NodeConfig()
	must.OK(w.t, err)
	return c
}
