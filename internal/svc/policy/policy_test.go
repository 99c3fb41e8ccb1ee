package policy

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The values are those of 0.10.0 with Go 1.26, for which U+1FAE9 is not printable.
func TestPolicyIsStable(t *testing.T) {
	p := New(Gateway, "é\U0001fae9", nil)
	Set(p, "inbox-prefixes", "_IN\U0001fae9")
	must.Equal(t, p.Name, "é ")
	must.Equal(t, p.Settings[0].Value, "4b8c8b15c4de2b66")
}
