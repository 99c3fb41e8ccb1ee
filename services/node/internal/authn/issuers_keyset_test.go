package authn

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestKeySets(t *testing.T) {
	const x = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo" // RFC 8037, A.2
	usable := []claims{{"kty": "OKP", "crv": "Ed25519", "x": x}}
	for name, c := range map[string]struct {
		set       []claims
		keys      int
		withdraws bool
	}{
		"the most keys":          {slices.Repeat(usable, keysMax), keysMax, false},
		"too many keys":          {slices.Repeat(usable, keysMax+1), 0, false},
		"a symmetric key":        {[]claims{{"kty": "oct", "k": x}}, 0, true},
		"a key for key exchange": {[]claims{{"kty": "OKP", "crv": "X25519", "x": x}}, 0, true},
	} {
		keys, err := parseKeySet(must.In(t).Get(json.Marshal(claims{"keys": c.set})))
		if len(keys) != c.keys || (err == nil) != (c.keys > 0) || errors.Is(err, errNoKeys) != c.withdraws {
			t.Errorf("%s: %d keys, %v", name, len(keys), err)
		}
	}
}
