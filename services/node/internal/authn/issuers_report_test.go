package authn

import (
	"bytes"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// wantProblem expects no problem for an empty text.
func (r running) wantProblem(want string) {
	r.t.Helper()
	p, got := new(kvpb.Policy), ""
	r.Report(p)
	for _, problem := range p.Problems {
		got += problem.Summary + ": " + problem.Detail
	}
	if (got == "") != (want == "") || !strings.Contains(got, want) {
		r.t.Errorf("the problems are %q, want %q", got, want)
	}
}

func TestPublishedKeys(t *testing.T) {
	a := issuertest.Start(t)
	for members, problem := range map[string]string{
		`"x5c":["bm8gY2VydGlmaWNhdGU="]`:       "",
		`"x5t":"AAAAAAAAAAAAAAAAAAAAAAAAAAA="`: "",
		`"x5t#S256":"?","x5u":1`:               "",
		`"use":"jwt-svid"`:                     "",
		`"use":"x509-svid"`:                    `its use is "x509-svid"`,
		`"alg":"ECDH-ES"`:                      "a has no usable keys",
	} {
		file := must.TempFile(t, "keys.json", strings.Replace(string(a.Keys()), `"use":"sig"`, members, 1))
		r := run(t, a.Entry("a")+"  keys-file: "+file+"\n", t.TempDir())
		if r.wantProblem(problem); problem == "" {
			r.want(a.Token("web", nil), "a:web")
		}
	}
}

func TestKeyInStandardBase64(t *testing.T) {
	modulus := bytes.Repeat([]byte{0xfb}, 256)
	key, err := parseWebKey(fmt.Appendf(nil, `{"kty":"RSA","kid":"a+/=","e":"AQAB","n":%q}`, base64.StdEncoding.EncodeToString(modulus)))
	must.OK(t, err)
	if !bytes.Equal(key.Key.(*rsa.PublicKey).N.Bytes(), modulus) || key.KeyID != "a+/=" {
		t.Errorf("the key is %+v", key)
	}
}

// A corrupt key set leaves the keys in effect, and an empty one withdraws them.
func TestChangedKeysFile(t *testing.T) {
	a := issuertest.Start(t)
	file := must.TempFile(t, "keys.json", a.Keys())
	r := run(t, a.Entry("a")+"  keys-file: "+file+"\n", t.TempDir())
	r.stop()
	for _, step := range [][2]string{{"{", "cannot be reloaded"}, {`{"keys":[]}`, "has no usable keys"}, {string(a.Keys()), ""}} {
		must.WriteFile(t, file, step[0])
		_ = r.file.Load().byIssuer[a.URL].refresh(t.Context())
		r.wantProblem(step[1])
	}
}

func TestStaleKeysFileDiffers(t *testing.T) {
	a, file := issuertest.Start(t), must.TempFile(t, "keys.json", "")
	node := func(name string) *kvpb.Policy {
		p := policy.New(policy.Node, name, nil)
		run(t, a.Entry("a")+"  keys-file: "+must.WriteFile(t, file, a.Keys())+"\n", t.TempDir()).Report(p)
		return p
	}
	stale := node("n1")
	a.Rotate()
	if found := policy.Compare([]*kvpb.Policy{stale, node("n2"), node("n3")}); len(found) != 1 || found[0].Program != "n1" || found[0].Setting != policy.KeysFile {
		t.Errorf("the findings are %+v", found)
	}
}

func TestRequiredClaims(t *testing.T) {
	a := issuertest.Start(t)
	r := run(t, a.Entry("a")+"  require: {owner: [shop, 12345678], protected: true}\n", t.TempDir())
	for _, owner := range []any{"shop", "12345678", 12345678, []string{"other", "shop"}} {
		r.want(a.Token("web", claims{"owner": owner, "protected": true}), "a:web")
	}
	for _, owner := range []any{"shopping", "Shop", "", 1, []string{}, claims{"shop": "shop"}} {
		r.wantRefusal(a.Token("web", claims{"owner": owner, "protected": "true"}), api.KindUnauthenticated, "not a required value")
	}
	r.wantRefusal(a.Token("web", claims{"owner": "shop"}), api.KindUnauthenticated, "lacks the required claim")
}

func TestSharedIssuers(t *testing.T) {
	const github, gitlab = "https://token.actions.githubusercontent.com", "https://gitlab.com"
	keys := must.TempFile(t, "keys.json", issuertest.Start(t).Keys())
	for _, c := range [][3]string{
		{github, "claim: sub", ""},
		{github, "claim: environment", "require: {repository_owner_id"},
		{github, "claim: environment, require: {ref: refs/heads/main}", "would admit strangers"},
		{github, "claim: environment, require: {repository_owner: shop}", ""},
		{gitlab, "claim: ref", "require: {namespace_id"},
		{gitlab, "claim: user_login", "would admit strangers"},
		{gitlab, "claim: preferred_username", ""},
		{gitlab, "claim: nickname", ""},
		{gitlab, "claim: ci_config_ref_uri", ""},
		{gitlab, "claim: ref, require: {source_namespace_id: 1}", ""},
		{"https://gitlab.example.com", "claim: ref", ""},
	} {
		_, err := parseIssuers(fmt.Appendf(nil, "- {name: ci, issuer: %q, audience: kvorum, keys-file: %q, %s}", c[0], keys, c[1]))
		if (err == nil) != (c[2] == "") || !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%s, %s: got %v, want %q", c[0], c[1], err, c[2])
		}
	}
}
