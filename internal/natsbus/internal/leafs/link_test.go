package leafs

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The identity is that of 0.10.0 with Go 1.26, whose %q escapes U+1FAE9.
func TestLinkIdentityIsStable(t *testing.T) {
	must.Equal(t, identityOf("é\U0001fae9", "$G", "7"), "b3de98d024ab2359dac9c24cef2f920f.7")
}
