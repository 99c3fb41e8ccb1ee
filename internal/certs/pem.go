package certs

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/input"
)

// PEM has the certificates and keys of a file, in the file's order.
type PEM struct {
	Certs []*x509.Certificate
	Keys  []crypto.Signer
	other []string // further types of blocks, such as encrypted keys
}

const encrypted = "encrypted key"

// ReadPEM reads the certificates and keys of a PEM file. It tolerates comments, byte order marks, UTF-16, and the line ends of
// any system.
func ReadPEM(path string) (PEM, error) {
	raw, err := input.ReadRawFile(path)
	if err != nil {
		return PEM{}, err
	}
	p, err := parse(raw)
	if err != nil {
		return PEM{}, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

func parse(raw []byte) (p PEM, err error) {
	raw = plain(raw)
	if len(bytes.TrimSpace(raw)) == 0 {
		return p, errors.New("the file is empty")
	}
	begun := bytes.Count(raw, []byte("-----BEGIN "))
	if begun == 0 {
		return p, errors.New("not a PEM file, which has lines like -----BEGIN CERTIFICATE-----; save the file as UTF-8, or convert other formats with openssl x509, pkey or pkcs12")
	}
	for block, rest := pem.Decode(raw); block != nil; block, rest = pem.Decode(rest) {
		begun--
		switch {
		case block.Type == "CERTIFICATE" || block.Type == "X509 CERTIFICATE":
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return p, fmt.Errorf("certificate %d is corrupt: %w", len(p.Certs)+1, err)
			}
			p.Certs = append(p.Certs, cert)
		case block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
			p.other = append(p.other, encrypted)
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			key, err := parseKey(block.Bytes)
			if err != nil {
				return p, err
			}
			p.Keys = append(p.Keys, key)
		default:
			p.other = append(p.other, strings.ToLower(block.Type))
		}
	}
	if begun > 0 {
		return p, errors.New("part of the file is corrupt or missing: copy it again")
	}
	return p, nil
}

// plain removes byte order marks, also between files that were joined, and
// decodes UTF-16, which PowerShell writes.
func plain(raw []byte) []byte {
	if text, _ := input.DecodeText(raw); text != nil { // the PEM parser reports damaged blocks
		raw = text
	}
	return bytes.ReplaceAll(raw, []byte("\ufeff"), nil)
}

// parseKey parses a key in PKCS#8, PKCS#1 or SEC 1, regardless of the type of its PEM block.
func parseKey(der []byte) (crypto.Signer, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		if rsa, err := x509.ParsePKCS1PrivateKey(der); err == nil {
			return rsa, nil
		}
		if ec, err := x509.ParseECPrivateKey(der); err == nil {
			return ec, nil
		}
		return nil, fmt.Errorf("the key is corrupt, or of a type that TLS does not support: %w", err)
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("a key of type %T cannot sign, which TLS requires", key)
	}
	return signer, nil
}

// Matches reports whether a key is that of a certificate.
func Matches(cert *x509.Certificate, key crypto.Signer) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(cert.PublicKey)
}

// holds describes the file's content, for an error about something that is missing from it.
func (p PEM) holds() string {
	found := p.other
	if len(p.Certs) > 0 {
		found = append(found, "certificate")
	}
	if len(p.Keys) > 0 {
		found = append(found, "private key")
	}
	return "only: " + strings.Join(found, ", ")
}
