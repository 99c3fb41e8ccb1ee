package authn

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
)

// A new key works at once, the withdrawn one ends with that, and unknown keys cannot flood the issuer.
func TestRotation(t *testing.T) {
	a := issuertest.Start(t)
	r := run(t, a.Entry("a"), t.TempDir())
	old := a.Token("web", nil)
	r.want(old, "a:web")
	a.Rotate()
	r.want(a.Token("web", nil), "a:web")

	i := r.file.Load().byIssuer[a.URL]
	i.mu.Lock()
	i.demanded = time.Now().Add(time.Hour) // the pause does not end on a slow machine
	i.mu.Unlock()
	for n := range 20 {
		r.wantRefusal(a.TokenWith("web", nil, claims{"kid": fmt.Sprint(n)}), api.KindUnavailable, "at most every 10s")
	}
	if n := a.Requests.Load(); n != 2 {
		t.Errorf("%d requests for the keys, want 2", n)
	}
	r.allowRefresh()
	for range 2 {
		r.wantRefusal(old, api.KindUnauthenticated, "not among the issuer's usable keys")
	}
}

func TestSavedKeys(t *testing.T) {
	a, dir := issuertest.Start(t), t.TempDir()
	token := a.Token("web", nil)
	first := run(t, a.Entry("a"), dir)
	first.stop()
	a.Down.Store(true)
	a.Rotate()

	r := run(t, a.Entry("a"), dir)
	r.want(token, "a:web")
	r.wantRefusal(a.Token("web", nil), api.KindUnavailable, "cannot be fetched")
	r.want(token, "a:web")
	if s := r.Statuses()[0]; s.Keys != 1 || s.Failures == 0 || !s.Fetched.Equal(first.Statuses()[0].Fetched) {
		t.Errorf("the status during the outage: %+v", s)
	}
	r.stop()

	t.Run("are not used for another address", func(t *testing.T) {
		run(t, a.Entry("a")+"  keys-url: "+a.URL+"/keys\n", dir).wantRefusal(token, api.KindUnavailable, "cannot be fetched")
	})
	t.Run("are removed if newer ones cannot be saved", func(t *testing.T) {
		i := r.file.Load().byIssuer[a.URL]
		i.keys = issuerKeys{}
		unsavable := issuerKeys{all: must.In(t).Get(parseKeySet(a.Keys())), fetched: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)}
		if err := i.save(unsavable); err == nil || must.In(t).Get(i.load()).all != nil {
			t.Errorf("the withdrawn keys are still saved: %v", err)
		}
	})
	t.Run("do not prevent the start if they are damaged", func(t *testing.T) {
		must.WriteFile(t, filepath.Join(dir, savedKeysDir, "a.json"), "{")
		a.Down.Store(false)
		run(t, a.Entry("a"), dir).want(a.Token("web", nil), "a:web")
	})
}

func TestReload(t *testing.T) {
	a, b, dir := issuertest.Start(t), issuertest.Start(t), t.TempDir()
	r := run(t, a.Entry("a"), dir)
	digest := r.Digest()

	must.WriteFile(t, r.path, "- name: [")
	waittest.Until(t, "a warning", func() bool { return strings.Contains(r.log(), "last valid version stays") })
	r.wantProblem("the issuers file cannot be loaded")
	r.want(a.Token("web", nil), "a:web")

	must.WriteFile(t, r.path, b.Entry("b"))
	waittest.Until(t, "the new version", func() bool { return r.Digest() != digest })
	r.want(b.Token("web", nil), "b:web")
	r.wantProblem("")
	r.wantRefusal(a.Token("web", nil), api.KindUnauthenticated, "not in the issuers file")
	if _, err := os.Stat(filepath.Join(dir, savedKeysDir, "a.json")); err == nil {
		t.Error("the keys of a removed issuer are still saved")
	}
}

// A changed entry keeps its keys, even unsaved ones, unless they now come from elsewhere.
func TestReloadKeepsKeys(t *testing.T) {
	a := issuertest.Start(t)
	r := run(t, a.Entry("a"), t.TempDir())
	r.stop()
	must.OK(t, os.RemoveAll(r.dir))
	for _, c := range []struct {
		entry string
		keys  int
	}{
		{a.Entry("renamed"), 1},
		{a.Entry("a") + "  keys-url: " + a.URL + "/keys\n", 0},
		{a.Entry("a") + "  keys-file: " + must.TempFile(t, "keys.json", a.Keys()) + "\n", 0},
	} {
		must.WriteFile(t, r.path, c.entry)
		if got := len(must.In(t).Get(r.read(r.file.Load())).byIssuer[a.URL].current().all); got != c.keys {
			t.Errorf("%d keys, want %d, for\n%s", got, c.keys, c.entry)
		}
	}
}

func TestCanName(t *testing.T) {
	r := run(t, issuertest.Start(t).Entry("a"), t.TempDir())
	for user, want := range map[string]bool{"a:web": true, "a": false, "ab:web": false, "b:a:web": false} {
		if got := r.CanName(user); got != want {
			t.Errorf("%q: %t, want %t", user, got, want)
		}
	}
	if (*Issuers)(nil).CanName("a:web") {
		t.Error("a token can name a user without any issuer")
	}
}

// The bearer token goes only to the configured host and port, and keys never come without TLS.
func TestFetch(t *testing.T) {
	a := issuertest.Start(t)
	other := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("another port got the bearer token")
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer other.Close()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _, _ := strings.Cut(r.URL.Path[1:], "/")
		own := "https://" + r.Host
		switch {
		case r.Header.Get("Authorization") != "Bearer secret":
			w.WriteHeader(http.StatusUnauthorized)
		case name == "keys":
			_, _ = w.Write(a.Keys())
		case name == "large":
			_, _ = w.Write(make([]byte, responseBytesMax+1))
		case name == "redirect":
			http.Redirect(w, r, other.URL, http.StatusFound)
		case name == "impostor":
			_ = json.NewEncoder(w).Encode(claims{"issuer": own, "jwks_uri": own + "/keys"})
		default:
			keys := map[string]string{"good": own + "/keys", "elsewhere": other.URL, "plain": a.URL + "/keys", "html": own + "/html"}
			_ = json.NewEncoder(w).Encode(claims{"issuer": own + "/" + name, "jwks_uri": keys[name]})
		}
	}))
	defer server.Close()
	ca := must.TempFile(t, "ca.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	bearer := must.TempFile(t, "token", "secret\r\n")
	for _, c := range []struct{ path, ca, bearer, want string }{
		{"good", ca, bearer, ""},
		{"good", "", bearer, "certificate"},
		{"good", ca, "", "set bearer-file"},
		{"elsewhere", ca, bearer, "so set keys-url"},
		{"redirect", ca, bearer, "so set keys-url"},
		{"plain", ca, bearer, "without TLS"},
		{"impostor", ca, bearer, "is for the issuer"},
		{"incomplete", ca, bearer, "not a discovery document"},
		{"html", ca, bearer, "not a JSON Web Key Set"},
		{"large", ca, bearer, "more than 1048576 bytes"},
	} {
		s := issuerSettings{Issuer: server.URL + "/" + c.path, CAFile: c.ca, BearerFile: c.bearer}
		keys, err := s.fetch(waittest.Context(t))
		if (len(keys) == 1) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %d keys, %v; want %q", c.path, len(keys), err, c.want)
		}
	}
}
