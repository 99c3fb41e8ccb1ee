package authn

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
)

type claims = issuertest.Claims

// running is an Issuers that has tried once to fetch its keys.
type running struct {
	*Issuers
	t    *testing.T
	logs string // a file
	stop func()
}

func run(t *testing.T, file, dataDir string) running {
	t.Helper()
	logs := must.In(t).Get(os.Create(filepath.Join(t.TempDir(), "log")))
	t.Cleanup(func() { _ = logs.Close() })
	began := time.Now()
	s, err := OpenIssuers(must.TempFile(t, "issuers.yaml", file), dataDir, slog.New(slog.NewTextHandler(logs, nil)))
	must.OK(t, err)
	stop := waittest.Run(t, func(ctx context.Context) error { s.Run(ctx, func(string) {}); return nil })
	for name := range s.file.Load().byIssuer {
		waittest.Until(t, "the first refresh", func() bool {
			i := s.file.Load().byIssuer[name]
			i.mu.Lock()
			defer i.mu.Unlock()
			return i.failures > 0 || i.keys.fetched.After(began)
		})
	}
	return running{s, t, logs.Name(), stop}
}

func (r running) log() string { return string(must.ReadFile(r.t, r.logs)) }

func (r running) want(token, user string) {
	r.t.Helper()
	if id, err := r.Verify(waittest.Context(r.t), r.Parse(token)); err != nil || id.User != user {
		r.t.Errorf("the user is %q, want %q: %v", id.User, user, err)
	}
}

func (r running) wantRefusal(token string, kind api.Kind, cause string) {
	r.t.Helper()
	if id, err := r.Verify(waittest.Context(r.t), r.Parse(token)); api.KindOf(err) != kind || !strings.Contains(err.Error(), cause) {
		r.t.Errorf("%+v, %v; want %s: %s", id, err, kind, cause)
	}
	if log := r.log(); !strings.Contains(log, cause) || strings.Contains(log, token) {
		r.t.Errorf("the log lacks %q, or has the token:\n%s", cause, log)
	}
}

// allowRefresh skips the pause between refreshes for unknown keys.
func (r running) allowRefresh() {
	for _, i := range r.file.Load().byIssuer {
		i.mu.Lock()
		i.demanded = time.Time{}
		i.mu.Unlock()
	}
}

func TestVerify(t *testing.T) {
	a, mail := issuertest.Start(t), issuertest.Start(t)
	r := run(t, a.Entry("a")+mail.Entry("mail")+"  claim: email\n", t.TempDir())
	in := func(d time.Duration) int64 { return time.Now().Add(d).Unix() }

	r.want(a.Token("root", nil), "a:root")
	r.want(a.Token("mail:ann", claims{"aud": []string{"other", "kvorum"}, "nbf": in(50 * time.Second)}), "a:mail:ann")
	r.want(a.TokenWith("web", nil, claims{"kid": nil}), "a:web")
	r.want(mail.Token("1", claims{"email": "ann@example.com", "email_verified": true}), "mail:ann@example.com")

	valid := jwt.MapClaims{"iss": a.URL, "aud": "kvorum", "sub": "web", "exp": in(time.Hour)}
	parts, other := strings.Split(a.Token("web", nil), "."), strings.Split(a.Token("admin", nil), ".")
	for _, c := range [][2]string{
		{a.Token("web", claims{"iss": a.URL + "/"}), "not in the issuers file"},
		{a.Token("web", claims{"iss": nil}), "names no issuer"},
		{a.Token("web", claims{"aud": "vault"}), "its audience"},
		{a.Token("web", claims{"aud": nil}), "its audience"},
		{a.Token("web", claims{"exp": nil}), "no expiry"},
		{a.Token("web", claims{"exp": "never"}), "no expiry"},
		{a.Token("web", claims{"exp": in(0)}), "it expired"},
		{a.Token("web", claims{"nbf": in(10 * time.Minute)}), "not valid before"},
		{a.Token("web", claims{"nbf": "later"}), "not a number"},
		{a.Token("", nil), "is missing or not a string"},
		{a.Token("web", claims{"sub": 7}), "is missing or not a string"},
		{mail.Token("1", claims{"email": "ann@example.com"}), "email_verified"},
		{mail.Token("1", claims{"email": "ann@example.com", "email_verified": []bool{true}}), "email_verified"},
		{must.In(t).Get(jwt.NewWithClaims(jwt.SigningMethodHS256, valid).SignedString(a.Keys())), "its algorithm"},
		{must.In(t).Get(jwt.NewWithClaims(jwt.SigningMethodNone, valid).SignedString(jwt.UnsafeAllowNoneSignatureType)), "its algorithm"},
		{a.TokenWith("web", nil, claims{"alg": "unknown"}), "its algorithm"},
		{a.TokenWith("web", nil, claims{"alg": "RS256"}), "signature is invalid"},
		{a.TokenWith("web", nil, claims{"crit": []string{"b64"}}), "unsupported extensions"},
		{parts[0] + "." + other[1] + "." + parts[2], "signature is invalid"},
		{mail.TokenWith("web", claims{"iss": a.URL}, claims{"jku": mail.URL + "/keys"}), "not among the issuer's usable keys"},
	} {
		r.wantRefusal(c[0], api.KindUnauthenticated, c[1])
	}
	if n := mail.Requests.Load(); n != 1 {
		t.Errorf("%d requests for the keys of another issuer, want only the first", n)
	}
	if r.Parse(a.Token("web", claims{"iss": ownIssuer})) != nil || r.Parse("ey.not.jwt") != nil {
		t.Error("a node's own token or a malformed one counts as a workload token")
	}
}

func TestKindsOfKeys(t *testing.T) {
	strong, weak := must.In(t).Get(rsa.GenerateKey(rand.Reader, 2048)), must.In(t).Get(rsa.GenerateKey(rand.Reader, 1024))
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	must.OK(t, err)
	keys := must.TempFile(t, "keys.json", must.In(t).Get(json.Marshal(claims{"keys": []any{
		claims{"kty": "future"},
		jose.JSONWebKey{Key: strong.Public(), KeyID: "rsa", Algorithm: "RS256"},
		jose.JSONWebKey{Key: edwards, KeyID: "edwards"},
		jose.JSONWebKey{Key: weak.Public(), KeyID: "weak"},
		jose.JSONWebKey{Key: strong.Public(), KeyID: "encryption", Use: "enc"},
	}})))
	r := run(t, "- {name: f, issuer: any/text, audience: kvorum, keys-file: "+keys+"}", t.TempDir())
	sign := func(method jwt.SigningMethod, id string, key any) string {
		token := jwt.NewWithClaims(method, jwt.MapClaims{"iss": "any/text", "aud": "kvorum", "sub": "web", "exp": time.Now().Add(time.Hour).Unix()})
		token.Header["kid"] = id
		return must.In(t).Get(token.SignedString(key))
	}
	r.want(sign(jwt.SigningMethodRS256, "rsa", strong), "f:web")
	r.want(sign(jwt.SigningMethodEdDSA, "edwards", edwards), "f:web")
	r.wantRefusal(sign(jwt.SigningMethodPS256, "rsa", strong), api.KindUnauthenticated, "signature is invalid")
	r.wantRefusal(sign(jwt.SigningMethodRS256, "weak", weak), api.KindUnauthenticated, "usable keys")
	r.allowRefresh()
	r.wantRefusal(sign(jwt.SigningMethodRS256, "encryption", strong), api.KindUnauthenticated, "usable keys")
}
