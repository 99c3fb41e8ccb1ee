package resources

import "runtime/debug"

// scarceBytes is the soft memory limit below which memory is scarce.
const scarceBytes = 256 << 20

// MemoryIsScarce reports whether the process's soft memory limit is so low that it should give up some
// throughput for smaller buffers.
func MemoryIsScarce() bool { return debug.SetMemoryLimit(-1) < scarceBytes }

// SurplusMemoryBytes returns by how much the soft memory limit exceeds the threshold of MemoryIsScarce.
func SurplusMemoryBytes() int64 { return max(debug.SetMemoryLimit(-1)-scarceBytes, 0) }
