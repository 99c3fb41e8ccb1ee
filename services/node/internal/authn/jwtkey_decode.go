package authn

import (
	"crypto"
	"crypto/x509"
	"regexp"
	"strings"
)

// decodeKey reads a key in PEM or DER, which may be wrapped in up to the given number of base64 or hex layers.
func decodeKey(data []byte, layers int) (jwtKey, bool) {
	if key, ok := fromDER(data); ok || layers == 0 {
		return key, ok
	}
	text := plainText(data)
	if strings.Contains(text, pemBegin) {
		return fromPEM(text)
	}
	if key, ok := decodeKey(fromBase64(base64Digits(text)), layers-1); ok {
		return key, true
	}
	return decodeKey(fromHex(hexDigits(text)), layers-1)
}

const pemBegin = "-----BEGIN"

// pemBlock matches a PEM block. Unlike encoding/pem, it also matches blocks that are indented or on a single line.
var pemBlock = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----\s*(?:[\w-]+: [^\n]*\n)*(.*?)-----END`)

// fromPEM prefers a public key in the first block, then the first private key, then the
// first certificate or public key.
func fromPEM(text string) (best jwtKey, ok bool) {
	blocks := pemBlock.FindAllStringSubmatch(text, -1)
	for i, block := range blocks {
		label := block[1]
		key, valid := fromDER(fromBase64(base64Digits(block[2])))
		switch {
		case valid && i == 0 && label == "PUBLIC KEY":
			return key, true
		case valid && (!ok || (best.Private == nil && key.Private != nil)):
			best, ok = key, true
		case valid, strings.Contains(block[0], "ENCRYPTED"):
		case strings.HasSuffix(label, "KEY"), strings.HasSuffix(label, "CERTIFICATE"):
			return jwtKey{}, false // skipping this invalid block could select the issuer's key from a chain
		}
	}
	return best, ok && len(blocks) == strings.Count(text, pemBegin)
}

func fromDER(der []byte) (jwtKey, bool) {
	if private := privateKey(der); private != nil {
		return jwtKey{Public: private.Public(), Private: private}, true
	}
	if public, err := x509.ParsePKIXPublicKey(der); err == nil {
		return jwtKey{Public: public}, true
	}
	if public, err := x509.ParsePKCS1PublicKey(der); err == nil {
		return jwtKey{Public: public}, true
	}
	if cert, err := x509.ParseCertificate(der); err == nil {
		return jwtKey{Public: cert.PublicKey}, cert.PublicKey != nil
	}
	return jwtKey{}, false
}

func privateKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := key.(crypto.Signer)
		return signer
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	return nil
}
