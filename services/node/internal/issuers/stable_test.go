package issuers

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The digest is that of 0.10.0 with Go 1.26, whose %q escapes U+1FAE9.
func TestDigestIsStable(t *testing.T) {
	s := settings{Name: "a", Issuer: "https://a", Audience: "é\U0001fae9", Require: map[string]accepted{"b": {"\U0001fae9"}, "a": {"c", "d"}}}
	must.Equal(t, digestOf([]settings{s}), "50da9e031253d0ca")
}
