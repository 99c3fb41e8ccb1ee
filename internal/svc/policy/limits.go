package policy

import "time"

const (
	// Interval is the time between two announcements of a program.
	Interval = 2 * time.Second
	// Lifetime is how long an announcement stays valid.
	Lifetime = 5 * Interval
)

// These are the size limits of one announced policy. The functions that build a policy stay within them.
const (
	policyBytesMax = 24 << 10
	settingsMax    = 64
	casMax         = 256
	caNamesMax     = 32
	caBytesMax     = 10 << 10
	problemsMax    = 8
	valueBytesMax  = 128
	detailBytesMax = 1 << 10
)

// The limits of the revocation lists that a program fetches. At 100 kbit/s, a page arrives before its request times out.
const (
	pageBytesMax        = 64 << 10
	revocationsBytesMax = 128 << 20
)
