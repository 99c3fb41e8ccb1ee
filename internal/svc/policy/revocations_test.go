package policy

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"math/big"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// revoking returns a source whose list revokes so many certificates. That is also the list's number.
func revoking(t *testing.T, ca certs.Files, n int64) *certs.Source {
	signer := must.In(t).Get(tls.LoadX509KeyPair(ca.Cert, ca.Key))
	list := &x509.RevocationList{Number: big.NewInt(n), NextUpdate: time.Now().Add(time.Hour)}
	for serial := range n {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: big.NewInt(serial + 1), RevocationTime: time.Now()})
	}
	der := must.In(t).Get(x509.CreateRevocationList(rand.Reader, list, signer.Leaf, signer.PrivateKey.(crypto.Signer)))
	return must.In(t).Get(certs.Files{Cert: ca.Cert, Key: ca.Key, CA: ca.CA, CRL: must.TempFile(t, "crl.der", der)}.Load(slog.New(slog.DiscardHandler)))
}

func TestFetchRevocations(t *testing.T) {
	const replyBytes = 64 << 10
	ca, foreign := must.In(t).Get(authority.Create(t.TempDir(), false)).Files(), must.In(t).Get(authority.Create(t.TempDir(), false)).Files()
	long, longer := revoking(t, ca, 3000), revoking(t, ca, 4000)
	for name, c := range map[string]struct {
		first, then *certs.Source // what the node has for the first page, and for the others
		revoked     int
	}{
		"several pages":           {long, long, 3000},
		"a change between pages":  {long, longer, 4000},
		"an older list":           {revoking(t, ca, 1), nil, 2},
		"a list of another CA":    {revoking(t, foreign, 5), nil, 2},
		"a node without any list": {nil, nil, 2},
	} {
		own, node := revoking(t, ca, 2), c.first
		must.OK(t, FetchRevocations(own, func(ask *kvpb.RevocationsPage) (*kvpb.RevocationsPage, error) {
			page := RevocationsPage(node, ask, replyBytes)
			if len(page.Data) > replyBytes/2 {
				t.Errorf("%s: a page has %d bytes", name, len(page.Data))
			}
			node = cmp.Or(c.then, node)
			return page, nil
		}))
		if trust := own.Trust(); trust.CAs[0].Revoked != c.revoked || trust.Kept != c.revoked-2 {
			t.Errorf("%s: %d are revoked, of which %d are not in the file; want %d", name, trust.CAs[0].Revoked, trust.Kept, c.revoked)
		}
	}
	asked := 0
	must.OK(t, FetchRevocations(long, func(ask *kvpb.RevocationsPage) (*kvpb.RevocationsPage, error) {
		asked++
		page := RevocationsPage(long, ask, replyBytes)
		if asked > 1 || len(page.Data) > 0 {
			t.Errorf("the same lists: page %d has %d bytes", asked, len(page.Data))
		}
		return page, nil
	}))
	_, digest := long.Revocations()
	if page := RevocationsPage(long, &kvpb.RevocationsPage{Digest: digest, Offset: 1 << 63}, replyBytes); len(page.Data) > 0 {
		t.Errorf("%d bytes follow the end", len(page.Data))
	}
}

func TestProgramWithoutAListFetchesRevocations(t *testing.T) {
	ca := must.In(t).Get(authority.Create(t.TempDir(), false)).Files()
	node := revoking(t, ca, 2)
	own := must.In(t).Get(certs.Files{Cert: ca.Cert, Key: ca.Key, CA: ca.CA}.Load(slog.New(slog.DiscardHandler)))
	must.OK(t, FetchRevocations(own, func(ask *kvpb.RevocationsPage) (*kvpb.RevocationsPage, error) {
		return RevocationsPage(node, ask, 64<<10), nil
	}))
	must.Equal(t, own.Trust().CAs[0].Revoked, 2)
}
