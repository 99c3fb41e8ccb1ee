package fair

import "runtime/debug"

const (
	// LargeBytes is the size above which a request counts as large. When many large requests arrive at once, they wait for each
	// other.
	LargeBytes = 16 << 10
	// burstBytesMax bounds BurstBytes.
	burstBytesMax = 192 << 20
	// uploadBytesMin and uploadBytesMax bound UploadBytes. The minimum is enough to fill one round of Raft replication. The
	// maximum is half of the unsent bytes at which NATS closes a route.
	uploadBytesMin = 2 << 20
	uploadBytesMax = 32 << 20
	// baseBytes is about what a busy node needs besides its requests.
	baseBytes = 64 << 20
)

// BurstBytes returns how many bytes of large writes one sender (a user or connection) may have waiting. It is a quarter of the
// process's soft memory limit, up to burstBytesMax.
func BurstBytes() int64 { return min(debug.SetMemoryLimit(-1)/4, burstBytesMax) }

// UploadBytes returns how many bytes of large client requests a node or gateway may have in progress. The result is a small part
// of the memory limit, because the leader holds the requests of all nodes, and keeps several copies of some requests.
func UploadBytes() int64 {
	return min(max((debug.SetMemoryLimit(-1)-baseBytes)/16, uploadBytesMin), uploadBytesMax)
}
