package authn

import (
	"crypto/ecdh"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"github.com/nats-io/nkeys"
)

// textMarkers identify key formats that decode does not read. Like binaryMarker, each is
// long or specific enough not to occur in a random secret.
var textMarkers = []struct {
	what    string
	pattern *regexp.Regexp
}{
	{"an SSH key", regexp.MustCompile(`ssh-(rsa|dss|ed25519)|ecdsa-sha2-|BEGIN (OPENSSH|SSH2)`)},
	{"a JSON Web Key", regexp.MustCompile(`kty\W{1,40}(RSA|EC|OKP|AKP)["'\\,\s]`)},
	{"an XML key", regexp.MustCompile(`(RSA|DSA|EC)KeyValue`)},
	{"a text dump of a key", regexp.MustCompile(`Public-Key:|Modulus=`)},
	{"PEM that is corrupt, encrypted or without a usable key", regexp.MustCompile(pemBegin + `|BEGIN\W.{0,20}(PUBLIC|PRIVATE|CERTIFICATE)`)},
}

// binaryMarker matches the hex encoding of data that contains a key.
var binaryMarker = regexp.MustCompile(strings.Join([]string{
	`2a864886f70d01`,                       // OIDs of PKCS: RSA, PKCS #5, #7 and #12
	`06072a8648ce(3d02|3804)01`,            // OIDs of EC and DSA keys
	`300506032b65(6e|6f|70|71)`,            // OIDs of RFC 8410: Ed25519 and related
	`06096086480165030403`,                 // OIDs of NIST signatures, such as ML-DSA
	`30820...02820...00|3081..0281[8c]100`, // PKCS #1 public key, which has no OID
	`52534131..[01].0000`,                  // Windows RSA public key blob
}, "|"))

// detectKey returns an error if data contains a trace of an asymmetric key, which may be wrapped in up to the given number of base64
// or hex layers.
func detectKey(data []byte, layers int) error {
	text := plainText(data)
	if what := identifyKey(data, text); what != "" {
		return fmt.Errorf("the file contains %s, which cannot be used as a key or as a shared secret: convert the key to unencrypted PEM", what)
	}
	if layers == 0 {
		return nil
	}
	// Other text may precede the encoded key, so try every alignment.
	var inner [][]byte
	for digits, i := base64Digits(text), 0; i < min(4, len(digits)); i++ {
		inner = append(inner, fromBase64(digits[i:]))
	}
	for digits, i := hexDigits(text), 0; i < min(2, len(digits)); i++ {
		inner = append(inner, fromHex(digits[i:]))
	}
	for _, data := range inner {
		if err := detectKey(data, layers-1); err != nil {
			return err
		}
	}
	return nil
}

// identifyKey describes the key material in one layer, or returns "".
func identifyKey(data []byte, text string) string {
	for _, m := range textMarkers {
		if m.pattern.MatchString(text) {
			return m.what
		}
	}
	if binaryMarker.MatchString(hex.EncodeToString(data)) {
		return "a key that is corrupt, unsupported or embedded in other data"
	}
	const nkeyLength = 56
	if word := strings.TrimSpace(text); len(word) == nkeyLength && nkeys.IsValidPublicKey(word) {
		return "a public nkey"
	}
	for _, curve := range []ecdh.Curve{ecdh.P256(), ecdh.P384(), ecdh.P521()} {
		if _, err := curve.NewPublicKey(data); err == nil {
			return "a raw elliptic curve point"
		}
	}
	return ""
}
