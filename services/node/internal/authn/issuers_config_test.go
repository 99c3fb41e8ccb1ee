package authn

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const (
	entryA = "- name: a\n  issuer: https://a.example\n  audience: kvorum\n"
	entryB = "- name: b\n  issuer: https://b.example\n  audience: kvorum\n"
)

func TestInvalidFiles(t *testing.T) {
	for _, c := range [][2]string{
		{entryA + "  require: {owner: }\n", `require "owner"`},
		{entryA + "  require: {owner: []}\n", `require "owner"`},
		{entryA + "  require: {owner: [a, '']}\n", `require "owner"`},
		{entryA + "  require: {owner: {a: b}}\n", "cannot unmarshal"},
		{"name: a\n", "want a YAML list"},
		{entryA + "  keys_url: https://a.example\n", "keys_url not found"},
		{entryA + "---\n" + entryB, "several YAML documents"},
		{"- {name: 'a:b', issuer: 'https://a.example', audience: x}", `name "a:b"`},
		{"- {name: ../a, issuer: 'https://a.example', audience: x}", `name "../a"`},
		{"- {issuer: 'https://a.example', audience: x}", `name ""`},
		{"- {name: a, audience: x}", "issuer is missing"},
		{"- {name: a, issuer: 'https://a.example'}", "audience is missing"},
		{"- {name: a, issuer: kvorum, audience: x, keys-url: 'https://a.example'}", "reserved"},
		{"- {name: a, issuer: 'http://a.example', audience: x}", "not an https URL"},
		{entryA + "  keys-url: http://a.example/keys\n", "keys-url: "},
		{entryA + "  keys-url: https://me:secret@a.example/keys\n", "contains credentials"},
		{entryA + strings.Replace(entryB, "name: b", "name: a", 1), "an earlier entry"},
		{entryA + strings.Replace(entryA, "name: a", "name: b", 1), "an earlier entry"},
		{entryA + "  keys-file: f\n  keys-url: https://a.example\n", "cannot be combined"},
		{entryA + "  keys-file: missing\n", "no such file"},
		{entryA + "  keys-file: issuers.yaml\n", "not a JSON Web Key Set"},
		{entryA + "  ca-file: issuers.yaml\n", "no certificate"},
		{strings.Repeat(entryA, issuersMax+1), "more than 64"},
	} {
		_, err := OpenIssuers(must.TempFile(t, "issuers.yaml", c[0]), t.TempDir(), slog.Default())
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.100q: %v, want %q", c[0], err, c[1])
		}
	}
}

// The digest depends on the settings, and not on how they were saved.
func TestDigest(t *testing.T) {
	digest := func(text string) string {
		s, err := OpenIssuers(must.TempFile(t, "issuers.yaml", text), t.TempDir(), slog.Default())
		must.OK(t, err)
		return s.Digest()
	}
	want, wide := digest(entryA+entryB), []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(entryA + entryB)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, same := range []string{
		entryB + entryA, "---\n# comment\n" + entryA + entryB + "  claim: sub\n", "\ufeff" + strings.ReplaceAll(entryA+entryB, "\n", "\r\n"), string(wide),
	} {
		if digest(same) != want {
			t.Errorf("another digest for %q", same)
		}
	}
	if digest(entryA) == want || digest(entryA+entryB+"  claim: email\n") == want || digest("[]") != "" {
		t.Error("the same digest for other settings, or one for no issuers")
	}
	if digest(entryA+"  require: {a: b}\n") == digest(entryA+"  require: {a: c}\n") || digest(entryA+"  require: {a: [b, c]}\n") != digest(entryA+"  require: {a: [c, b]}\n") {
		t.Error("the digest ignores the values of require, or depends on their order")
	}
	released := []struct{ name, issuer, audience, claim, url, keys, ca, bearer string }{
		{"a", "https://a.example", "kvorum", "sub", "", "", "", ""}, {"b", "https://b.example", "kvorum", "sub", "", "", "", ""},
	}
	if sum := sha256.Sum256(fmt.Appendf(nil, "%q", released)); want != hex.EncodeToString(sum[:8]) {
		t.Error("nodes of release 0.6.0 have another digest for the same file")
	}
}

func FuzzParseIssuers(f *testing.F) {
	f.Add([]byte(entryA + entryB + "  require: {a: [b, 1], c: true}\n"))
	f.Add([]byte(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE"},{"kty":"oct","k":"AA"},null]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		all, _ := parseIssuers(text)
		for _, s := range all {
			if s.Name == "" || strings.ContainsAny(s.Name, ":/") || s.Audience == "" {
				t.Errorf("accepted %+v", s)
			}
		}
		keys, _ := parseKeySet(text)
		for _, key := range keys {
			if !key.IsPublic() {
				t.Errorf("accepted a %T", key.Key)
			}
		}
	})
}
