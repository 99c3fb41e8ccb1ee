package certs_test

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRevocationDoesNotGoBackwards(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	files, bad, signer := issue(t, ca, certs.Node, "node-1"), pair(t, issue(t, ca, certs.User, "bad")), pair(t, ca.Files())
	files.CA = temp(t, append(must.ReadFile(t, files.CA), must.ReadFile(t, other.Files().CA)...))
	revoke := func(names ...string) []byte {
		path, _, err := ca.Revoke(names...)
		must.OK(t, err)
		return must.ReadFile(t, path)
	}
	empty := func(number int64, next time.Time) []byte {
		list := &x509.RevocationList{Number: big.NewInt(number), NextUpdate: next}
		return must.In(t).Get(x509.CreateRevocationList(rand.Reader, list, signer.Leaf, signer.PrivateKey.(crypto.Signer)))
	}
	older, current := revoke(), revoke("bad")
	for name, c := range map[string]struct {
		list []byte
		kept int
	}{
		"an older list":                      {older, 1},
		"only another CA's":                  {revocationList(t, other), 1},
		"from an old copy of the directory":  {empty(9, ca.Ends()), 1},
		"an older one of another tool":       {empty(1, time.Now().Add(time.Hour)), 1},
		"a newer one of another tool undoes": {empty(9, time.Now().Add(time.Hour)), 0},
	} {
		files.CRL = temp(t, current)
		running, _ := load(t, files)
		must.WriteFile(t, files.CRL, c.list)
		saved := filepath.Join(t.TempDir(), "saved")
		must.OK(t, running.SaveRevocations(saved))
		restarted, _ := load(t, files)
		must.OK(t, restarted.RestoreRevocations(saved))
		merged, _ := load(t, files)
		text, _ := running.Revocations()
		must.OK(t, merged.MergeRevocations(text))
		for when, s := range map[string]*certs.Source{"running": running, "restarted": restarted, "merged": merged} {
			err := connect(t, configOrFatal(t)(s.MutualConfig()), presenting(bad)).serverErr
			if kept := s.Trust().Kept; kept != c.kept || (err != nil) != (c.kept > 0) {
				t.Errorf("%s, %s: %d revocations are kept, and the handshake ends with %v", name, when, kept, err)
			}
		}
		must.WriteFile(t, files.CRL, current)
		if trust := restarted.Trust(); trust.Kept != 0 || trust.CAs[0].Revoked != 1 {
			t.Errorf("%s, and then the current one: %+v", name, trust)
		}
	}

	s, _ := load(t, files)
	must.WriteFile(t, files.CRL, empty(9, time.Now().Add(-time.Hour)))
	if s.Trust().Overdue.IsZero() {
		t.Error("an outdated list is not reported")
	}
}

func TestFilesBesideAPipeAreReloaded(t *testing.T) {
	for _, piped := range []string{"cert", "key", "ca", "crl"} {
		t.Run(piped, func(t *testing.T) {
			ca := newCA(t)
			files, bad := issue(t, ca, certs.Node, "node-1"), pair(t, issue(t, ca, certs.User, "bad"))
			var err error
			files.CRL, _, err = ca.Revoke()
			must.OK(t, err)
			path := map[string]*string{"cert": &files.Cert, "key": &files.Key, "ca": &files.CA, "crl": &files.CRL}[piped]
			content, pipe := must.ReadFile(t, *path), filepath.Join(t.TempDir(), "pipe")
			must.OK(t, syscall.Mkfifo(pipe, 0o600))
			*path = pipe
			written := make(chan error, 1)
			go func() { written <- os.WriteFile(pipe, content, 0) }()
			s, _ := load(t, files)
			must.OK(t, <-written)
			must.OK(t, connect(t, configOrFatal(t)(s.MutualConfig()), presenting(bad)).serverErr)

			if piped == "crl" {
				must.WriteFile(t, files.CA, append(must.ReadFile(t, files.CA), must.ReadFile(t, newCA(t).Files().CA)...))
				if cas := s.Trust().CAs; len(cas) != 2 || cas[0].Number == nil {
					t.Errorf("the CAs are %+v, want two, and the list of the first", cas)
				}
				return
			}
			_, _, err = ca.Revoke("bad")
			must.OK(t, err)
			if connect(t, configOrFatal(t)(s.MutualConfig()), presenting(bad)).serverErr == nil {
				t.Error("the revoked certificate is accepted")
			}
			must.OK(t, s.Trust().Failure)
		})
	}
}

func TestDirectoryInPlaceOfTheListIsReported(t *testing.T) {
	ca := newCA(t)
	files := issue(t, ca, certs.Node, "node-1")
	files.CRL = temp(t, revocationList(t, ca))
	s, _ := load(t, files)
	must.OK(t, os.Remove(files.CRL))
	must.OK(t, os.Mkdir(files.CRL, 0o700))
	if s.Trust().Failure == nil {
		t.Error("no failure is reported")
	}
}
