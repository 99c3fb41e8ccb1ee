package logins

import (
	"encoding/base64"
	"testing"

	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// nats.go encodes the signature of an nkey in URL-safe base64, and nats-py and nats.js in the standard form.
func TestSignatureInEitherBase64(t *testing.T) {
	pair, nonce := must.In(t).Get(nkeys.CreateUser()), []byte("nonce")
	key := must.In(t).Get(pair.PublicKey())
	for _, encoding := range []*base64.Encoding{base64.RawURLEncoding, base64.StdEncoding} {
		signature := encoding.EncodeToString(must.In(t).Get(pair.Sign(nonce)))
		if !signed(key, signature, nonce) || signed(key, signature, []byte("another")) {
			t.Errorf("%s must prove its own nonce and no other", signature)
		}
	}
}
