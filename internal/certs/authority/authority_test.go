package authority

import (
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func create(t *testing.T) *Authority {
	t.Helper()
	a, err := Create(filepath.Join(t.TempDir(), "certs"), false)
	must.OK(t, err)
	return a
}

func read(t *testing.T, path string) *x509.Certificate {
	t.Helper()
	p, err := certs.ReadPEM(path)
	must.OK(t, err)
	return p.Certs[0]
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func TestIssue(t *testing.T) {
	a := create(t)
	for _, tt := range []struct {
		request Request
		file    string
		names   []string
		err     string
	}{
		{Request{Kind: certs.Node, Name: "n", Hosts: []string{"n", "10.0.0.1", "[::1]", "n", "10.0.0.1", "*.db.local"}}, "n.crt", []string{certs.NodeName, "n", "*.db.local", "10.0.0.1", "::1"}, ""},
		{Request{Kind: certs.Gateway, Name: "g"}, "g.crt", []string{certs.GatewayName}, ""},
		{Request{Kind: certs.User, Name: "teams/Zoë"}, "teams%2FZo%C3%AB.crt", nil, ""},
		{Request{Kind: certs.User, Name: "n"}, "", nil, "n.crt already exists: use --force to replace it"},
		{Request{Kind: certs.User, Name: "CA"}, "", nil, "is reserved for the CA's files"},
		{Request{Kind: certs.User, Name: ""}, "", nil, "is empty"},
		{Request{Kind: certs.User, Name: "a\nb"}, "", nil, "unprintable characters"},
		{Request{Kind: certs.Gateway, Name: "h", Hosts: []string{"Node.kvorum"}}, "", nil, "cannot be a host"},
		{Request{Kind: certs.Node, Name: "h", Hosts: []string{"10.0.0.1:4222"}}, "", nil, "omit the port"},
		{Request{Kind: certs.Node, Name: "h", Hosts: []string{""}}, "", nil, "neither a host name"},
		{Request{Kind: certs.Node, Name: "h", Hosts: []string{"zoë.de"}}, "", nil, "xn--"},
	} {
		files, err := a.Issue(tt.request, false)
		if !strings.Contains(text(err), tt.err) || (err == nil) != (tt.err == "") {
			t.Errorf("%+v: %v, want %q", tt.request, err, tt.err)
		}
		if err != nil {
			continue
		}
		c := read(t, files.Cert)
		names := slices.Clone(c.DNSNames)
		for _, ip := range c.IPAddresses {
			names = append(names, ip.String())
		}
		if filepath.Base(files.Cert) != tt.file || !slices.Equal(names, tt.names) || certs.KindOf(c) != tt.request.Kind || c.Subject.CommonName != tt.request.Name {
			t.Errorf("%+v: %s, %v, a %s", tt.request, files.Cert, names, certs.KindOf(c))
		}
		if warning, err := files.Check(); warning != "" || err != nil {
			t.Errorf("%+v: %s %v", tt.request, warning, err)
		}
		if info, err := os.Stat(files.Key); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v", files.Key, info.Mode(), err)
		}
	}
	if entries, _ := os.ReadDir(a.dir); len(entries) != 2*4 {
		t.Errorf("the folder has more than the CA and three pairs: %v", entries)
	}
}

// Nothing is replaced without force, and nothing is left of what was refused.
func TestNothingIsOverwritten(t *testing.T) {
	a := create(t)
	for _, existing := range []string{"x.key", "x.crt"} {
		path := filepath.Join(a.dir, existing)
		must.WriteFile(t, path, "mine")
		if _, err := a.Issue(Request{Kind: certs.User, Name: "x"}, false); !strings.Contains(text(err), existing+" already exists") {
			t.Errorf("%s: %v", existing, err)
		}
		entries, _ := os.ReadDir(a.dir)
		if raw, _ := os.ReadFile(path); string(raw) != "mine" || len(entries) != 3 {
			t.Errorf("%s holds %q, in %v", existing, raw, entries)
		}
		os.Remove(path)
	}
	if _, err := Create(a.dir, false); !strings.Contains(text(err), "exists") {
		t.Error("another CA in the same folder:", err)
	}
	if again, err := Open(a.dir); err != nil || !again.cert.Equal(a.cert) {
		t.Error("the CA is not the same:", err)
	}
	forced, err := Create(a.dir, true)
	if err != nil || forced.cert.Equal(a.cert) {
		t.Error("no other CA by force:", err)
	}
}

func TestOpen(t *testing.T) {
	a := create(t)
	if _, err := Open(t.TempDir()); !strings.Contains(text(err), "kvorum cert init") {
		t.Error("no CA:", err)
	}
	must.OK(t, os.Rename(a.Files().Key, a.dir+"/elsewhere"))
	if _, err := Open(a.dir); !strings.Contains(text(err), "the CA's key is not in") {
		t.Error("no key:", err)
	}
	other := create(t)
	must.OK(t, os.Rename(other.Files().Key, a.Files().Key))
	if _, err := Open(a.dir); !strings.Contains(text(err), "does not match the CA") {
		t.Error("another's key:", err)
	}
}

// Renewed certificates have the names and keys of those before, also where the key
// is elsewhere.
func TestRenew(t *testing.T) {
	a := create(t)
	long, err := a.Issue(Request{Kind: certs.Node, Name: "long", Hosts: []string{"10.0.0.1"}}, false)
	must.OK(t, err)
	short, err := a.Issue(Request{Kind: certs.User, Name: "short", Life: RenewBefore - time.Hour}, false)
	must.OK(t, err)
	must.WriteFile(t, a.dir+"/foreign.crt", encode(create(t).all))
	must.WriteFile(t, a.dir+"/two.crt", slices.Repeat(encode([]*x509.Certificate{read(t, short.Cert)}), 2))
	for _, tt := range []struct {
		all  bool
		want []string
	}{{false, []string{short.Cert}}, {true, []string{long.Cert, short.Cert}}, {false, nil}} {
		before := map[string]*x509.Certificate{}
		for _, path := range tt.want {
			before[path] = read(t, path)
		}
		renewed, err := a.Renew(tt.all, Life)
		if !slices.Equal(renewed, tt.want) || !strings.Contains(text(err), "two.crt contains more than one") {
			t.Errorf("all %t: %v, %v", tt.all, renewed, err)
		}
		for path, old := range before {
			c := read(t, path)
			if c.Equal(old) || !c.NotAfter.After(time.Now().Add(Life-time.Hour)) || c.Subject.String() != old.Subject.String() ||
				!slices.Equal(c.DNSNames, old.DNSNames) || !slices.EqualFunc(c.IPAddresses, old.IPAddresses, net.IP.Equal) {
				t.Errorf("%s: %v, before %v", path, c, old)
			}
		}
	}
	for _, f := range []certs.Files{long, short} {
		if warning, err := f.Check(); warning != "" || err != nil {
			t.Error(f, warning, err)
		}
	}
}

// A CA that ends soon is renewed with its key: what it has signed stays good, and
// other CAs in its file stay there.
func TestRenewCA(t *testing.T) {
	a, other := create(t), create(t)
	if renewed, err := a.Renew(true, Life); len(renewed) != 0 || err != nil {
		t.Fatal("a CA that lasts is renewed:", renewed, err)
	}
	soon := *a.cert
	soon.SerialNumber, soon.NotAfter = nil, time.Now().Add(time.Hour)
	cert, err := sign(&soon, &soon, a.key.Public(), a.key)
	must.OK(t, err)
	must.OK(t, write(a.Files().Cert, encode([]*x509.Certificate{other.cert, cert}), 0o644, true))
	a, err = Open(a.dir)
	must.OK(t, err)
	alice, err := a.Issue(Request{Kind: certs.User, Name: "alice"}, false)
	must.OK(t, err)
	old := read(t, alice.Cert)
	if old.NotAfter.After(soon.NotAfter) {
		t.Error("a certificate ends after its CA")
	}
	if renewed, err := a.Renew(false, Life); err != nil || !slices.Equal(renewed, []string{a.Files().Cert, alice.Cert}) {
		t.Error(renewed, err)
	}
	p, err := certs.ReadPEM(a.Files().Cert)
	if err != nil || len(p.Certs) != 2 || !p.Certs[0].Equal(other.cert) {
		t.Fatal(p.Certs, err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(p.Certs[1])
	for _, c := range []*x509.Certificate{old, read(t, alice.Cert)} {
		if _, err := c.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
			t.Error("by the renewed CA:", err)
		}
	}
}
