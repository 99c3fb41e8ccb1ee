package authn

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/ssh"
	"golang.org/x/text/encoding/unicode"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

func asUTF16(s string) string {
	return must.OrPanic(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(s))
}

func armor(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

func signers(t *testing.T) []crypto.Signer {
	cryptotest.SetGlobalRandom(t, 1)
	return []crypto.Signer{
		must.In(t).Get(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)),
		must.In(t).Get(rsa.GenerateKey(rand.Reader, 2048)),
		ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
	}
}

// forms returns the DER structures of a key by PEM label.
func forms(key crypto.Signer) map[string][]byte {
	all := map[string][]byte{
		"PUBLIC KEY":  must.OrPanic(x509.MarshalPKIXPublicKey(key.Public())),
		"PRIVATE KEY": must.OrPanic(x509.MarshalPKCS8PrivateKey(key)),
		"CERTIFICATE": must.OrPanic(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)),
	}
	switch key := key.(type) {
	case *rsa.PrivateKey:
		all["RSA PUBLIC KEY"], all["RSA PRIVATE KEY"] = x509.MarshalPKCS1PublicKey(&key.PublicKey), x509.MarshalPKCS1PrivateKey(key)
	case *ecdsa.PrivateKey:
		all["EC PRIVATE KEY"] = must.OrPanic(x509.MarshalECPrivateKey(key))
	}
	return all
}

func wantKey(t *testing.T, name, file string, want crypto.Signer, private bool) {
	t.Helper()
	got, err := parseJWTKey([]byte(file))
	same := want.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(got.Public)
	if err != nil || !same || got.Secret != nil || (got.Private != nil) != private {
		t.Errorf("%s of a %T: public %T, private %T, error %v", name, want, got.Public, got.Private, err)
	}
}

func TestEncodings(t *testing.T) {
	for _, key := range signers(t) {
		for label, der := range forms(key) {
			text := armor(label, der)
			for name, file := range map[string]string{
				"PEM":            text,
				"comment":        "# signing key\n" + text,
				"BOM and CRLF":   "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"),
				"UTF-16":         asUTF16(text),
				"UTF-16BE":       must.In(t).Get(unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().String(text)),
				"indented":       "  " + strings.ReplaceAll(text, "\n", "\n  "),
				"one line":       strings.ReplaceAll(text, "\n", " "),
				"escaped":        strconv.Quote(text),
				"base64 of PEM":  b64(text),
				"DER":            string(der),
				"base64":         b64(string(der)) + "\n",
				"base64, UTF-16": asUTF16(b64(string(der))),
				"base64url":      base64.RawURLEncoding.EncodeToString(der),
				"hex":            fmt.Sprintf("%X\n", der),
				"hex bytes":      fmt.Sprintf("% #x", der),
			} {
				wantKey(t, label+" as "+name, file, key, strings.Contains(label, "PRIVATE"))
			}
		}
	}
}

func TestSeveralBlocks(t *testing.T) {
	keys := signers(t)
	block := func(i int, label string) string { return armor(label, forms(keys[i])[label]) }
	wantKey(t, "chain", block(0, "CERTIFICATE")+block(1, "CERTIFICATE"), keys[0], false)
	wantKey(t, "certificate and key", block(0, "CERTIFICATE")+block(0, "PRIVATE KEY"), keys[0], true)
	wantKey(t, "parameters and key", armor("EC PARAMETERS", []byte{6, 0})+block(0, "EC PRIVATE KEY"), keys[0], true)
	if _, err := parseJWTKey([]byte(armor("CERTIFICATE", []byte("damaged")) + block(1, "CERTIFICATE"))); err == nil {
		t.Error("the issuer's key replaced that of a damaged certificate")
	}
}

func TestRefused(t *testing.T) {
	keys := signers(t)
	const jwk = `{"crv":"Ed25519", "kty": "OKP", "x":"O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik"}`
	files := []string{
		"", "short", jwk, strconv.Quote(jwk), `{"keys":[` + jwk + `]}`,
		"<RSAKeyValue><Modulus>AQAB</Modulus></RSAKeyValue>",
		armor("ENCRYPTED PRIVATE KEY", make([]byte, 64)), armor("PGP PUBLIC KEY BLOCK", make([]byte, 64)),
		must.In(t).Get(must.In(t).Get(nkeys.CreateUser()).PublicKey()),
		hex.EncodeToString(must.In(t).Get(keys[0].Public().(*ecdsa.PublicKey).Bytes())),
	}
	for _, key := range keys {
		public := must.In(t).Get(ssh.NewPublicKey(key.Public()))
		files = append(files, string(ssh.MarshalAuthorizedKey(public)), b64(string(public.Marshal())))
		for label, der := range forms(key) {
			if !strings.Contains(label, "PRIVATE") {
				text := armor(label, der)
				files = append(files, text[:len(text)-30], url.QueryEscape(text), hex.EncodeToString(der[:len(der)-1]),
					"key: "+b64(string(der)), `{"public_key":"`+b64(string(der))+`"}`)
			}
		}
	}
	for _, file := range files {
		for _, encoded := range []string{file, asUTF16(file), b64(file)} {
			if _, err := parseJWTKey([]byte(encoded)); err == nil {
				t.Errorf("accepted %q", encoded)
			}
		}
	}
}

func TestSecretsAreUsedVerbatim(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1)
	secrets := []string{"a passphrase that is not a public key at all\r\n", `{"kty":"oct","k":"` + rand.Text() + `"}`, asUTF16(rand.Text())}
	for i := range 300 {
		raw := make([]byte, 36+i%64)
		must.In(t).Get(rand.Read(raw))
		secrets = append(secrets, string(raw), b64(string(raw[:32]))+"\n", hex.EncodeToString(raw))
	}
	for _, secret := range secrets {
		if key, err := parseJWTKey([]byte(secret)); err != nil || string(key.Secret) != strings.TrimSpace(secret) {
			t.Errorf("%q: %q, %v", secret, key.Secret, err)
		}
	}
}

// Whatever surrounds a public key, the file does not become a secret.
func FuzzParseJWTKey(f *testing.F) {
	der := must.In(f).Get(x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize)))
	f.Add([]byte("key = "), []byte("\n"))
	f.Add([]byte(armor("PUBLIC KEY", der)), der)
	f.Fuzz(func(t *testing.T, before, after []byte) {
		for _, key := range []string{string(der), b64(string(der)), hex.EncodeToString(der)} {
			file := bytes.Join([][]byte{before, after}, []byte(key))
			if got, err := parseJWTKey(file); err == nil && got.Public == nil {
				t.Errorf("%q became a secret", file)
			}
		}
	})
}

func TestSecretWithByteOrderMark(t *testing.T) {
	const secret = "a secret of more than thirty-two bytes"
	for file, decoded := range map[string]string{
		secret: "", "\ufeff" + secret: secret, asUTF16(secret): secret, asUTF16(secret[:20]): "",
	} {
		if key, err := parseJWTKey([]byte(file)); err != nil || string(key.Secret) != file || string(key.Decoded) != decoded {
			t.Errorf("%q: %q, %q, %v", file, key.Secret, key.Decoded, err)
		}
	}
}
