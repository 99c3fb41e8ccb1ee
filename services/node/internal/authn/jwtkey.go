package authn

import (
	"bytes"
	"crypto"
	"fmt"

	"github.com/kvorum/kvorum/internal/input"
)

// The files jwtkey*.go read the key that signs or verifies JSON Web Tokens.
//
// A key file holds either an asymmetric key or an HMAC secret, and only its content tells which. Mistaking a public key for a
// secret would let anyone who has that key sign tokens. So a file is treated as a secret only if none of its possible decodings,
// such as base64 or hex, shows a trace of an asymmetric key.
//
// Key material without any structure, such as the 32 raw bytes of an Ed25519 key, cannot be
// told from a secret.

const (
	minSecretBytes = 32
	// maxEncodingLayers bounds the nested encodings of a key. For example, PEM that is encoded in base64 has two layers.
	maxEncodingLayers = 3
)

// jwtKey has either Secret or Public set.
type jwtKey struct {
	// Secret has the bytes of the file, including any byte-order mark, because nodes of earlier releases verify with those bytes.
	// Decoded is the text as an editor shows it, or nil if that equals Secret.
	Secret, Decoded []byte

	Public  crypto.PublicKey
	Private crypto.Signer // nil if the key can only verify
}

// readJWTKey reads a key file. Its errors never quote the content.
func readJWTKey(path string) (jwtKey, error) {
	data, err := input.ReadRawFile(path)
	if err != nil {
		return jwtKey{}, err
	}
	return parseJWTKey(data)
}

func parseJWTKey(data []byte) (jwtKey, error) {
	if key, ok := decodeKey(data, maxEncodingLayers); ok {
		return key, nil
	}
	if err := detectKey(data, maxEncodingLayers); err != nil {
		return jwtKey{}, err
	}
	secret := bytes.TrimSpace(data)
	if len(secret) < minSecretBytes {
		return jwtKey{}, fmt.Errorf("a secret must be at least %d bytes: shorter ones can be guessed", minSecretBytes)
	}
	key := jwtKey{Secret: secret}
	text, err := input.DecodeText(data)
	text = bytes.TrimSpace(text)
	if err == nil && len(text) >= minSecretBytes && !bytes.Equal(text, secret) {
		key.Decoded = text
	}
	return key, nil
}
