package svc

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"golang.org/x/text/encoding/unicode"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// newCreds returns the text of a credentials file, and its JWT and key.
func newCreds() (text, token string, user nkeys.KeyPair) {
	user = must.OrPanic(nkeys.CreateUser())
	token = must.OrPanic(jwt.NewUserClaims(must.OrPanic(user.PublicKey())).Encode(must.OrPanic(nkeys.CreateAccount())))
	return string(must.OrPanic(jwt.FormatUserConfig(token, must.OrPanic(user.Seed())))), token, user
}

func TestCredsInEveryEncodingAndAfterRotation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "user.creds")
	var o nats.Options
	for name, encode := range map[string]func(string) string{
		"plain": func(s string) string { return s },
		"CRLF":  func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"BOM":   func(s string) string { return "\ufeff" + s },
		"UTF-16": func(s string) string {
			return must.In(t).Get(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(s))
		},
	} {
		text, token, user := newCreds()
		if err := (HubOptions{Creds: must.WriteFile(t, path, encode(text))}).Check(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if o.UserJWT == nil { // once: it must see each new file
			must.OK(t, userCredentials(path)(&o))
		}
		if got := must.In(t).Get(o.UserJWT()); got != token {
			t.Errorf("%s: JWT %q, want %q", name, got, token)
		}
		if nonce := []byte("nonce"); user.Verify(nonce, must.In(t).Get(o.SignatureCB(nonce))) != nil {
			t.Errorf("%s: the signature is not the user's", name)
		}
	}
}

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	text, _, user := newCreds()
	seed := string(must.In(t).Get(user.Seed()))
	withoutSeed, _, _ := strings.Cut(text, "****")
	postQuantum := must.In(t).Get(must.In(t).Get(nkeys.CreatePairWithAlg(nkeys.PrefixByteUser, nkeys.AlgMLDSA44)).Seed())
	for o, want := range map[HubOptions]string{
		{}: "",
		{SubjectPrefix: "eu.team-1.", InboxPrefix: "_INBOX_app.1"}: "",
		{SubjectPrefix: "a.*"}:                   "--subject-prefix",
		{SubjectPrefix: "a b"}:                   "--subject-prefix",
		{SubjectPrefix: "a..b"}:                  "--subject-prefix",
		{SubjectPrefix: "kv.put"}:                "reserved",
		{SubjectPrefix: strings.Repeat("a", 65)}: "the limit is 64",
		{InboxPrefix: "a.>"}:                     "--inbox-prefix",
		{InboxPrefix: "a."}:                      "--inbox-prefix",
		{InboxPrefix: "a\r\nPUB"}:                "--inbox-prefix",
		{Creds: filepath.Join(dir, "missing")}:   "no such file",
		{Creds: dir}:                             "is a directory",
		{Creds: must.WriteFile(t, filepath.Join(dir, "seed"), seed)}:       "no user JWT",
		{Creds: must.WriteFile(t, filepath.Join(dir, "jwt"), withoutSeed)}: "no user seed",

		{Creds: must.WriteFile(t, filepath.Join(dir, "pq"), strings.Replace(text, seed, string(postQuantum), 1))}: "only Ed25519",
	} {
		err := o.Check()
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), seed)) {
			t.Errorf("%+v: %v, want %q", o, err, want)
		}
	}
}
