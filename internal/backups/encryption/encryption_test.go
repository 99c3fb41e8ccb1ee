package encryption

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func write(t *testing.T, text string) []string {
	return []string{must.TempFile(t, "key", text)}
}

func TestDecrypt(t *testing.T) {
	a, _ := age.GenerateX25519Identity()
	b, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	to, err := ParseRecipients([]string{a.Recipient().String()}, write(t, "# comment\r\n"+b.Recipient().String()+"\r\n"))
	must.OK(t, err)
	if same := (Recipients{b.Recipient(), a.Recipient(), a.Recipient()}); to.Fingerprint() != same.Fingerprint() || to.Fingerprint() == to[:1].Fingerprint() {
		t.Error("the fingerprint is not that of the set of keys")
	}
	ids, err := ReadIdentities(write(t, b.String()+"\n"))
	must.OK(t, err)
	plain, stored := bytes.Repeat([]byte("plaintext"), 20_000), &bytes.Buffer{}
	w, _ := to.Encrypt(stored)
	w.Write(plain)
	w.Close()
	whole, outage := stored.Bytes(), errors.New("outage")
	for name, c := range map[string]struct {
		ids  Identities
		from io.Reader
		want error
	}{
		"second recipient": {ids, bytes.NewReader(whole), nil},
		"not encrypted":    {ids, bytes.NewReader(plain), nil},
		"no identity":      {nil, bytes.NewReader(whole), ErrNoIdentity},
		"wrong identity":   {Identities{other}, bytes.NewReader(whole), ErrWrongIdentity},
		"half a header":    {ids, bytes.NewReader(whole[:50]), ErrCorrupt},
		"truncated":        {ids, bytes.NewReader(whole[:len(whole)-1]), ErrCorrupt},
		"failing source":   {ids, io.MultiReader(bytes.NewReader(whole[:70_000]), iotest.ErrReader(outage)), outage},
	} {
		var got []byte
		r, err := c.ids.Decrypt(c.from)
		if err == nil {
			got, err = io.ReadAll(r)
		}
		if !errors.Is(err, c.want) || err == nil && !bytes.Equal(got, plain) {
			t.Errorf("%s: %d bytes, %v; want %v", name, len(got), err, c.want)
		}
	}
}

func TestErrorsQuoteNoPrivateKey(t *testing.T) {
	id, _ := age.GenerateX25519Identity()
	hybrid, _ := age.GenerateHybridIdentity()
	key := id.String()
	recipients := func(keys, files []string) error { _, err := ParseRecipients(keys, files); return err }
	identities := func(files []string) error { _, err := ReadIdentities(files); return err }
	for i, err := range []error{
		recipients([]string{key}, nil), recipients(nil, []string{key}), recipients(nil, write(t, key)), recipients([]string{""}, nil), recipients(nil, write(t, "# none\n")),
		recipients([]string{id.Recipient().String(), hybrid.Recipient().String()}, nil),
		identities([]string{key}), identities(write(t, key+"X")), identities(write(t, " "+key)), identities(write(t, id.Recipient().String())),
	} {
		if err == nil || strings.Contains(strings.ToUpper(err.Error()), key[20:40]) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}
