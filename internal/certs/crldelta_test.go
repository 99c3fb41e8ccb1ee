package certs_test

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestDeltaLists(t *testing.T) {
	const none, compromised, hold, release = 0, 1, 6, 8
	ca := newCA(t)
	files, user, signer := issue(t, ca, certs.Node, "node-1"), pair(t, issue(t, ca, certs.User, "user")), pair(t, ca.Files())
	// list is a delta list unless base is 0. It names the user for a reason.
	list := func(number, base int64, reason int) []byte {
		l := &x509.RevocationList{Number: big.NewInt(number), NextUpdate: time.Now().Add(time.Hour)}
		if base > 0 {
			l.ExtraExtensions = []pkix.Extension{{Id: []int{2, 5, 29, 27}, Critical: true, Value: must.In(t).Get(asn1.Marshal(base))}}
		}
		if reason != none {
			l.RevokedCertificateEntries = []x509.RevocationListEntry{{SerialNumber: user.Leaf.SerialNumber, RevocationTime: time.Now(), ReasonCode: reason}}
		}
		der := must.In(t).Get(x509.CreateRevocationList(rand.Reader, l, signer.Leaf, signer.PrivateKey.(crypto.Signer)))
		return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
	}
	type file [][]byte
	empty, held, revoked := list(10, 0, none), list(10, 0, hold), list(10, 0, compromised)
	for name, c := range map[string]struct {
		before, after file
		want          string
	}{
		"a delta without its base undoes nothing":   {file{empty, list(11, 10, compromised)}, file{empty, list(13, 12, none)}, "refused, 1 kept, lacks 12"},
		"a delta without its base revokes":          {file{empty}, file{empty, list(13, 12, compromised)}, "refused, 0 kept, lacks 12"},
		"a delta without its base releases nothing": {file{held}, file{held, list(13, 12, release)}, "refused, 0 kept, lacks 12"},
		"a delta with its base replaces another":    {file{empty, list(11, 10, compromised)}, file{empty, list(12, 10, none)}, "admitted, 0 kept, lacks <nil>"},
		"a later full list is a base too":           {file{empty}, file{list(12, 0, hold), list(13, 10, release)}, "admitted, 0 kept, lacks <nil>"},
		"a hold in the full list is released":       {file{held}, file{held, list(11, 10, release)}, "admitted, 0 kept, lacks <nil>"},
		"a hold in a delta is released":             {file{empty, list(11, 10, hold)}, file{empty, list(12, 10, release)}, "admitted, 0 kept, lacks <nil>"},
		"a later hold is not released":              {file{held}, file{list(12, 0, hold), list(11, 10, release)}, "refused, 0 kept, lacks <nil>"},
		"a revocation in the full list is final":    {file{revoked}, file{revoked, list(11, 10, release)}, "refused, 0 kept, lacks <nil>"},
		"a revocation in a delta is final":          {file{empty, list(11, 10, compromised)}, file{empty, list(12, 10, release)}, "refused, 1 kept, lacks <nil>"},
	} {
		files.CRL = temp(t, slices.Concat(c.before...))
		running, _ := load(t, files)
		saved := filepath.Join(t.TempDir(), "saved")
		must.OK(t, running.SaveRevocations(saved))
		must.WriteFile(t, files.CRL, slices.Concat(c.after...))
		sources := map[string]*certs.Source{"running": running}
		restarted, err := files.Load(slog.New(slog.DiscardHandler))
		if complete := strings.HasSuffix(c.want, "lacks <nil>"); complete != (err == nil) {
			t.Fatalf("%s: the restart ends with %v", name, err)
		}
		if err == nil {
			must.OK(t, restarted.RestoreRevocations(saved))
			sources["restarted"] = restarted
		}
		for when, s := range sources {
			verdict := "admitted"
			if connect(t, configOrFatal(t)(s.MutualConfig()), presenting(user)).serverErr != nil {
				verdict = "refused"
			}
			trust := s.Trust()
			if got := fmt.Sprintf("%s, %d kept, lacks %v", verdict, trust.Kept, trust.MissingBase); got != c.want {
				t.Errorf("%s, %s: %s, want %s", name, when, got, c.want)
			}
		}
	}
}
