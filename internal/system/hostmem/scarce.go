package hostmem

import "runtime/debug"

// scarceBytes is the soft memory limit below which memory is scarce.
const scarceBytes = 256 << 20

// Scarce reports whether the process's soft memory limit is so low that it should give up some
// throughput for smaller buffers.
func Scarce() bool { return debug.SetMemoryLimit(-1) < scarceBytes }

// SurplusBytes returns by how much the soft memory limit exceeds the threshold of Scarce.
func SurplusBytes() int64 { return max(debug.SetMemoryLimit(-1)-scarceBytes, 0) }
