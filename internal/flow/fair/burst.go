package fair

import "runtime/debug"

const (
	// LargeBytes is the size above which a request is large. In a burst, large requests wait for each other.
	LargeBytes = 16 << 10
	// burstBytesMax bounds BurstBytes.
	burstBytesMax = 192 << 20
	// uploadBytesMin is enough to fill one round of Raft replication. uploadBytesMax is half of the backlog at which NATS closes
	// a route.
	uploadBytesMin = 2 << 20
	uploadBytesMax = 32 << 20
	// baseBytes is about what a busy node needs besides its requests.
	baseBytes = 64 << 20
)

// BurstBytes returns a sender's share of the memory for large writes that wait: a quarter of the
// process's soft memory limit, up to burstBytesMax.
func BurstBytes() int64 { return min(debug.SetMemoryLimit(-1)/4, burstBytesMax) }

// UploadBytes returns how many bytes of its clients' large requests a node or gateway may have in progress. It is a small part of
// the memory limit, because a leader holds the requests of all nodes, some of them in several copies.
func UploadBytes() int64 {
	return min(max((debug.SetMemoryLimit(-1)-baseBytes)/16, uploadBytesMin), uploadBytesMax)
}
