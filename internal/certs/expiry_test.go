package certs_test

import (
	"crypto/rand"
	"crypto/x509"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// intermediate returns a CA that another has signed.
func intermediate(name string, issuer *dated, days int) *dated {
	d := newDated(name, nil, -1, days)
	d.cert = must.OrPanic(x509.ParseCertificate(must.OrPanic(x509.CreateCertificate(rand.Reader, d.cert, issuer.cert, d.key.Public(), issuer.key))))
	return d
}

func TestFirstExpiry(t *testing.T) {
	root, early, namesake := newDated("root", nil, -1, 900), newDated("early", nil, -1, 3), newDated("early", nil, -1, 900)
	upper := intermediate("upper", root, 2)
	lower := intermediate("lower", upper, 500)
	leaf := newDated("leaf", root, -1, 90)
	for name, tt := range map[string]struct {
		chain, cas []*dated
		first      *dated
	}{
		"the certificate":           {[]*dated{leaf}, []*dated{root}, leaf},
		"an unused CA":              {[]*dated{leaf}, []*dated{early, root}, leaf},
		"the only CA for peers":     {[]*dated{leaf}, []*dated{early}, early},
		"no certificate":            {nil, []*dated{early}, early},
		"a previous CA of the name": {[]*dated{newDated("leaf", early, -1, 90)}, []*dated{namesake, early}, early},
		"high in the chain":         {[]*dated{newDated("leaf", lower, -1, 90), upper, lower}, []*dated{root}, upper},
	} {
		file := func(all []*dated, key []byte) string {
			for _, d := range all {
				key = slices.Concat(key, d.certPEM())
			}
			return temp(t, key)
		}
		files := certs.Files{CA: file(tt.cas, nil)}
		if tt.chain != nil {
			files.Cert = file(tt.chain, tt.chain[0].keyPEM())
		}
		source, _ := load(t, files)
		want := certs.Expiry{Time: tt.first.cert.NotAfter, File: files.Cert, CA: tt.first.cert.IsCA}
		if slices.Contains(tt.cas, tt.first) {
			want.File = files.CA
		}
		if got := source.FirstExpiry(); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
		other, _ := load(t, certs.Files{CA: file([]*dated{root}, nil)})
		if got := certs.FirstEnd(other, nil, source)(); !got.Equal(want.Time) {
			t.Errorf("%s: the first of several sources ends at %v, want %v", name, got, want.Time)
		}
	}
}
