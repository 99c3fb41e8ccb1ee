package node

import (
	"testing"
	"time"
)

func TestTokenTTLFlag(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"300": 5 * time.Minute, "5m": 5 * time.Minute, "2": 2 * time.Second,
		"": 0, "0": 0, "1": 0, "-5": 0, "1h5": 0, "soon": 0, "99999999999999": 0,
	} {
		var ttl time.Duration
		if err := newTTLFlag(&ttl).Set(text); (err != nil) != (want == 0) || err == nil && ttl != want {
			t.Errorf("%q: %v, %v; want %v", text, ttl, err, want)
		}
	}
}
