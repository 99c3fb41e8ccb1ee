package authority

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func issueUser(t *testing.T, a *Authority, name string) (path string, c *x509.Certificate) {
	t.Helper()
	path = must.In(t).Get(a.Issue(Request{Kind: certs.User, Name: name}, true)).Cert
	return path, read(t, path)
}

// listed returns which of the certificates the folder's list revokes, as a service would load it.
func listed(t *testing.T, a *Authority, all ...*x509.Certificate) (revoked []bool) {
	t.Helper()
	files := must.In(t).Get(a.Issue(Request{Kind: certs.Node, Name: "node"}, true))
	files.CRL = filepath.Join(a.dir, crlName)
	if warning, err := files.Check(); warning != "" || err != nil {
		t.Fatal(warning, err)
	}
	for _, c := range all {
		revoked = append(revoked, isListed(c, must.In(t).Get(certs.ReadCRL(files.CRL))))
	}
	return revoked
}

// Copies of a renewed or reissued certificate stay valid, so a revocation must include them.
func TestRevokeIncludesReplacedCertificates(t *testing.T) {
	a := create(t)
	path, first := issueUser(t, a, "alice")
	_, bob := issueUser(t, a, "bob")
	must.In(t).Get(a.Renew(true, Life))
	renewed := read(t, path)
	leaked := must.TempFile(t, "leaked.crt", string(must.In(t).Get(os.ReadFile(path))))
	_, reissued := issueUser(t, a, "alice")

	for _, step := range []struct {
		targets []string
		want    []bool
	}{
		{nil, []bool{false, false, false, false}},
		{[]string{leaked}, []bool{true, true, false, false}},
		{nil, []bool{true, true, false, false}},
		{[]string{"alice"}, []bool{true, true, true, false}},
		{[]string{"bob"}, []bool{true, true, true, true}},
	} {
		_, _, err := a.Revoke(step.targets...)
		must.OK(t, err)
		if got := listed(t, a, first, renewed, reissued, bob); !slices.Equal(got, step.want) {
			t.Errorf("after revoking %q: %v, want %v", step.targets, got, step.want)
		}
	}
}

func TestRevokeRefusesWhatItCannotRevoke(t *testing.T) {
	a := create(t)
	issueUser(t, a, "alice")
	foreign, _ := issueUser(t, create(t), "bob")
	for target, want := range map[string]string{
		"": "no certificate", "bob": "no certificate", "bob.crt": "no such file", foreign: "has 0 certificates", a.Files().Cert: "has 0 certificates",
	} {
		if _, _, err := a.Revoke("alice", target); !strings.Contains(text(err), want) {
			t.Errorf("%q: %v, want %q", target, err, want)
		}
		if _, err := os.Stat(filepath.Join(a.dir, crlName)); err == nil {
			t.Fatalf("%q: the list was written", target)
		}
	}
}

// No revocation is lost: not that of a concurrent command, another list in the folder, or a previous CA.
func TestRevokeKeepsEarlierRevocations(t *testing.T) {
	a, previous := create(t), create(t)
	var all []*x509.Certificate
	for i := range 8 {
		_, c := issueUser(t, a, fmt.Sprint("user-", i))
		all = append(all, c)
	}
	path, _, err := a.Revoke("user-0")
	must.OK(t, err)
	must.OK(t, os.Rename(path, filepath.Join(a.dir, "own.crl")))
	_, old := issueUser(t, previous, "old")
	oldPath, _, err := previous.Revoke("old")
	must.OK(t, err)
	must.OK(t, os.Rename(oldPath, path))
	must.WriteFile(t, a.Files().Cert, encode([]*x509.Certificate{a.cert, previous.cert}))

	var wg sync.WaitGroup
	for _, c := range all[1:] {
		wg.Go(func() {
			if _, _, err := a.Revoke(c.Subject.CommonName); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if got := listed(t, a, append(all, old)...); slices.Contains(got, false) {
		t.Errorf("revoked: %v", got)
	}
}

func TestRevokeNoticesALostList(t *testing.T) {
	a := create(t)
	_, alice := issueUser(t, a, "alice")
	_, bob := issueUser(t, a, "bob")
	revoke := func(names ...string) error {
		_, _, err := a.Revoke(names...)
		return err
	}
	path, atNode := filepath.Join(a.dir, crlName), filepath.Join(t.TempDir(), crlName)
	must.OK(t, revoke())
	older := must.ReadFile(t, path)
	must.OK(t, revoke("alice"))
	must.OK(t, os.Rename(path, atNode))
	for _, state := range []string{"missing", "older"} {
		if err := revoke("bob"); !strings.Contains(text(err), "number 2, is no longer in") {
			t.Errorf("the list is %s: %v", state, err)
		}
		must.WriteFile(t, path, older)
	}
	must.OK(t, a.ReadRevocations(atNode))
	must.OK(t, revoke("bob"))
	list := must.In(t).Get(certs.ReadCRL(path))[0]
	if got := listed(t, a, alice, bob); slices.Contains(got, false) || list.Number.Int64() != 3 {
		t.Errorf("list %d revokes %v", list.Number, got)
	}
	if at := list.RevokedCertificateEntries[1].RevocationTime; at.After(list.ThisUpdate) || at.Before(bob.NotBefore.Add(backdate)) {
		t.Errorf("a list of %v has a revocation of %v", list.ThisUpdate, at)
	}
	a = must.In(t).Get(Create(a.dir, true))
	must.OK(t, revoke()) // a new CA has lost nothing
}
