package changeset

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/kvorum/kvorum/libs/client"
)

// DigestLength is the number of hex digits in a digest. With half as many, the author of a file could find two versions of it
// with the same digest, and have one reviewed and the other applied.
const DigestLength = 32

// Digest identifies what a plan changes: the keys, their old and new values, and whether those have a lease or TTL. It ignores
// revisions, so it outlasts writes to other keys, and compactions.
func (p *Plan) Digest() string {
	h := sha256.New()
	for _, c := range p.Changes {
		fmt.Fprintf(h, "%d:%s", len(c.Key()), c.Key())
		for _, version := range []*client.KeyValue{c.From, c.To} {
			if version == nil {
				fmt.Fprint(h, "absent")
			} else {
				fmt.Fprintf(h, "%t%d:%s", version.Ephemeral(), len(version.Value), version.Value)
			}
		}
	}
	return hex.EncodeToString(h.Sum(nil))[:DigestLength]
}
