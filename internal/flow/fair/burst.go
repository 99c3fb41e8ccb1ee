package fair

import "runtime/debug"

const (
	// LargeBytes is the size above which the requests of a burst wait for each other.
	LargeBytes = 16 << 10
	// burstBytesMax bounds BurstBytes.
	burstBytesMax = 192 << 20
)

// BurstBytes returns a sender's share of the memory for large writes that wait: a quarter of the
// process's soft memory limit, up to burstBytesMax.
func BurstBytes() int64 { return min(debug.SetMemoryLimit(-1)/4, burstBytesMax) }
