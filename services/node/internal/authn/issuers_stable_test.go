package authn

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The digest is that of 0.10.0 with Go 1.26, whose %q escapes U+1FAE9.
func TestDigestIsStable(t *testing.T) {
	s := issuerSettings{Name: "a", Issuer: "https://a", Audience: "é\U0001fae9", Require: map[string]acceptedValues{"b": {"\U0001fae9"}, "a": {"c", "d"}}}
	must.Equal(t, digestOfIssuers([]issuerSettings{s}), "50da9e031253d0ca")
}
