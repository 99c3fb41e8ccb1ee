// Package jwtkey reads the key that signs or verifies JSON Web Tokens.
//
// A key file holds either an asymmetric key or an HMAC secret, and only its content tells which. Mistaking a public key for a
// secret would let anyone who has that key sign tokens. So a file is treated as a secret only if none of its possible decodings,
// such as base64 or hex, shows a trace of an asymmetric key.
//
// Key material without any structure, such as the 32 raw bytes of an Ed25519 key, cannot be
// told from a secret.
package jwtkey

import (
	"bytes"
	"crypto"
	"fmt"

	"github.com/kvorum/kvorum/internal/input/textfile"
)

const (
	minSecretBytes = 32
	// maxLayers bounds the nested encodings of a key. For example, PEM that is encoded in base64 has two layers.
	maxLayers = 3
)

// Key has either Secret or Public set.
type Key struct {
	// Secret has the bytes of the file, including any byte-order mark, because nodes of earlier releases verify with those bytes.
	// Decoded is the text as an editor shows it, or nil if that equals Secret.
	Secret, Decoded []byte

	Public  crypto.PublicKey
	Private crypto.Signer // nil if the key can only verify
}

// Read reads a key file. Its errors never quote the content.
func Read(path string) (Key, error) {
	data, err := textfile.ReadRaw(path)
	if err != nil {
		return Key{}, err
	}
	return parse(data)
}

func parse(data []byte) (Key, error) {
	if key, ok := decode(data, maxLayers); ok {
		return key, nil
	}
	if err := detect(data, maxLayers); err != nil {
		return Key{}, err
	}
	secret := bytes.TrimSpace(data)
	if len(secret) < minSecretBytes {
		return Key{}, fmt.Errorf("a secret must be at least %d bytes: shorter ones can be guessed", minSecretBytes)
	}
	key := Key{Secret: secret}
	text, err := textfile.Decode(data)
	text = bytes.TrimSpace(text)
	if err == nil && len(text) >= minSecretBytes && !bytes.Equal(text, secret) {
		key.Decoded = text
	}
	return key, nil
}
