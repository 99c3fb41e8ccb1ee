package authority

import (
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRevokedIsNotRenewed(t *testing.T) {
	for _, name := range []string{"ca.crl", "crl.pem", "elsewhere"} {
		a := create(t)
		kept, revoked := must.In(t).Get(a.Issue(Request{Kind: certs.User, Name: "kept"}, false)), must.In(t).Get(a.Issue(Request{Kind: certs.User, Name: "revoked"}, false))
		before := read(t, revoked.Cert)
		list := must.In(t).Get(x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
			Number: big.NewInt(1), RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: before.SerialNumber, RevocationTime: time.Now()}},
		}, a.cert, a.key))
		path := must.WriteFile(t, filepath.Join(a.dir, name), list)
		if name == "elsewhere" {
			must.OK(t, a.ReadRevocations(path))
		}
		renewed, err := a.Renew(true, Life)
		if err != nil || !slices.Equal(renewed, []string{kept.Cert}) || !read(t, revoked.Cert).Equal(before) {
			t.Errorf("with %s: renewed %v, %v", name, renewed, err)
		}
		must.WriteFile(t, filepath.Join(a.dir, "ca.crl"), list[:len(list)-1])
		if renewed, err := a.Renew(true, Life); len(renewed) > 0 || !strings.Contains(text(err), "cannot tell") {
			t.Errorf("with a truncated list: renewed %v, %v", renewed, err)
		}
	}
}
