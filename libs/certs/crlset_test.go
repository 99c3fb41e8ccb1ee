package certs_test

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"path/filepath"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/certs"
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
		return must.Get(x509.CreateRevocationList(rand.Reader, &x509.RevocationList{Number: big.NewInt(number), NextUpdate: next}, signer.Leaf, signer.PrivateKey.(crypto.Signer)))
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
		for when, s := range map[string]*certs.Source{"running": running, "restarted": restarted} {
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
