package certs_test

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func block(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func saveForged(t *testing.T, f certs.Files, c tls.Certificate) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	must.OK(t, err)
	must.WriteFile(t, f.Key, block("PRIVATE KEY", der))
	must.WriteFile(t, f.Cert, block("CERTIFICATE", c.Certificate[0]))
}

func wide(raw []byte, order binary.AppendByteOrder) (out []byte) {
	for _, u := range utf16.Encode([]rune("\ufeff" + string(raw))) {
		out = order.AppendUint16(out, u)
	}
	return out
}

// Files as people save them.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	ca := newCA(t)
	f := issue(t, ca, certs.Node, "node-1", "127.0.0.1")
	cert, key, root := must.ReadFile(t, f.Cert), must.ReadFile(t, f.Key), must.ReadFile(t, f.CA)
	join := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
	bom := []byte("\ufeff")
	comment := []byte("Bag Attributes\n    friendlyName: node-1\nsubject=CN = node-1\n")
	for name, files := range map[string]certs.Files{
		"as made":            f,
		"CRLF":               {Cert: temp(t, bytes.ReplaceAll(cert, []byte("\n"), []byte("\r\n"))), Key: temp(t, bytes.ReplaceAll(key, []byte("\n"), []byte("\r\n")))},
		"byte order marks":   {Cert: temp(t, join(bom, cert, bom, root)), Key: temp(t, join(bom, key))},
		"UTF-16":             {Cert: temp(t, wide(cert, binary.LittleEndian)), Key: temp(t, wide(key, binary.BigEndian))},
		"comments":           {Cert: temp(t, join(comment, cert, comment)), Key: temp(t, join(comment, key))},
		"the CA first":       {Cert: temp(t, join(root, cert)), Key: f.Key},
		"all in one":         {Cert: temp(t, join(key, root, cert))},
		"all in one, twice":  {Cert: temp(t, join(cert, key)), Key: temp(t, join(cert, key))},
		"no line at the end": {Cert: temp(t, bytes.TrimSpace(cert)), Key: temp(t, bytes.TrimSpace(key))},
	} {
		files.CA = temp(t, join(cert, root)) // of which only the CA counts
		s, _ := load(t, files)
		client := s.ClientConfig()
		client.ServerName = "127.0.0.1"
		if e := connect(t, configOrFatal(t)(s.ServerConfig()), client); e.clientErr != nil || e.serverErr != nil {
			t.Errorf("%s: %v, %v", name, e.clientErr, e.serverErr)
		}
		configOrFatal(t)(s.NodeConfig())
	}
}

func TestKeys(t *testing.T) {
	ec, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	must.OK(t, err)
	_, ed, _ := ed25519.GenerateKey(rand.Reader)
	sec1, _ := x509.MarshalECPrivateKey(ec)
	pkcs8 := func(key any) []byte {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		must.OK(t, err)
		return block("PRIVATE KEY", der)
	}
	for name, tt := range map[string]struct {
		key  crypto.Signer
		file []byte
	}{
		"PKCS#1":           {rsaKey, block("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rsaKey))},
		"RSA in PKCS#8":    {rsaKey, pkcs8(rsaKey)},
		"EC":               {ec, append(block("EC PARAMETERS", []byte{6, 5, 43, 129, 4, 0, 34}), block("EC PRIVATE KEY", sec1)...)},
		"EC in PKCS#8":     {ec, pkcs8(ec)},
		"Ed25519":          {ed, pkcs8(ed)},
		"under wrong name": {ec, block("PRIVATE KEY", sec1)},
	} {
		p, err := certs.Parse(tt.file)
		if err != nil || len(p.Keys) != 1 || !certs.Matches(&x509.Certificate{PublicKey: tt.key.Public()}, p.Keys[0]) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Each mistake gets a message that names the file, and what to do.
func TestCheck(t *testing.T) {
	ca := newCA(t)
	f, user := issue(t, ca, certs.Node, "node-1"), issue(t, ca, certs.User, "alice")
	expired, early := issue(t, ca, certs.User, "old"), issue(t, ca, certs.User, "early")
	saveForged(t, expired, forge(t, ca, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }))
	saveForged(t, early, forge(t, ca, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }))
	sealed := temp(t, block("ENCRYPTED PRIVATE KEY", []byte("sealed")))
	oldSealed := temp(t, []byte("-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nAAAA\n-----END RSA PRIVATE KEY-----\n"))
	der, _ := pem.Decode(must.ReadFile(t, f.Cert))
	binaryFile, large := temp(t, der.Bytes), temp(t, make([]byte, 1<<20+1))
	dir := t.TempDir()
	for _, tt := range []struct {
		files certs.Files
		want  string // with the file's name
	}{
		{certs.Files{}, ""},
		{f, ""},
		{certs.Files{Key: f.Key}, "--key-file requires --cert-file"},
		{certs.Files{Cert: f.Cert}, f.Cert + " holds no key: set both"},
		{certs.Files{Cert: f.Cert, Key: user.Key}, "the key in " + user.Key + " does not match the certificate in " + f.Cert},
		{certs.Files{Cert: f.Key, Key: f.Cert}, f.Key + " holds no certificate, only: private key"},
		{certs.Files{Cert: f.Cert, Key: f.Cert}, f.Cert + " holds no private key, only: certificate"},
		{certs.Files{Cert: f.Cert, Key: sealed}, "the key in " + sealed + " is encrypted"},
		{certs.Files{Cert: f.Cert, Key: oldSealed}, "openssl pkey -in " + oldSealed},
		{expired, expired.Cert + " expired on"},
		{early, early.Cert + " is not valid until"},
		{certs.Files{CA: f.Cert}, f.Cert + " is not a CA certificate"},
		{certs.Files{CA: f.Key}, f.Key + " holds no certificate"},
		{certs.Files{CA: binaryFile}, binaryFile + ": not a PEM file"},
		{certs.Files{CA: large}, large + " is larger than"},
		{certs.Files{CA: dir}, dir + " is a directory"},
		{certs.Files{CA: dir + "/none"}, dir + "/none: no such file"},
		{certs.Files{CA: temp(t, nil)}, "the file is empty"},
		{certs.Files{CA: temp(t, block("CERTIFICATE", []byte("no")))}, "certificate 1 is corrupt"},
	} {
		warning, err := tt.files.Check()
		if !strings.Contains(text(err), tt.want) || (err == nil) != (tt.want == "") || warning != "" {
			t.Errorf("%+v: %v, warning %q; want %q", tt.files, err, warning, tt.want)
		}
	}
}

func TestFlags(t *testing.T) {
	var f certs.Files
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.Flags(fs)
	if err := fs.Parse([]string{"--cert-file=a", "--key-file", "b", "--ca-file=c"}); err != nil || f != (certs.Files{Cert: "a", Key: "b", CA: "c"}) || !f.Given() {
		t.Errorf("%+v, %v", f, err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"))
	f.Add([]byte("\xff\xfe-\x00-"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		p, err := certs.Parse(raw)
		for _, c := range p.Certs {
			if err == nil && c.Raw == nil {
				t.Error("a certificate without content")
			}
		}
	})
}
