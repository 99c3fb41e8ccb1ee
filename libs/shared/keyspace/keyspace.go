// Package keyspace has the logic of key ranges. As in etcd, the protocol's messages give a range as a key and an end. An empty
// end selects only the key, an end of one zero byte selects every key from it on, and any other end selects [key, end).
//
// internal/testkit/check has its own copy of this logic, so that it shares no code with the system that it checks.
package keyspace

import "bytes"

// Unbounded reports whether a range end means that there is no upper bound.
func Unbounded[K string | []byte](end K) bool { return len(end) == 1 && end[0] == 0 }

// Empty reports whether a range, given as key and end as in the protocol's messages, contains no key.
func Empty[K string | []byte](key, end K) bool {
	return len(end) > 0 && !Unbounded(end) && string(key) >= string(end)
}

// Contains reports whether k is in a range that is given as key and end, as in the protocol's messages.
func Contains[K string | []byte](key, end K, k []byte) bool {
	if len(end) == 0 {
		return string(k) == string(key)
	}
	return string(k) >= string(key) && (Unbounded(end) || string(k) < string(end))
}

// Watched is like Contains, for watches and their history: there, an empty key with an empty end selects every key.
func Watched(key, end, k []byte) bool {
	return (len(key) == 0 && len(end) == 0) || Contains(key, end, k)
}

// PrefixEnd returns the range end for all keys that begin with prefix.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			end := bytes.Clone(prefix[:i+1])
			end[i]++
			return end
		}
	}
	return []byte{0}
}

// CommonPrefix returns the longest prefix of a that b begins with. It shares the memory of a.
func CommonPrefix(a, b []byte) []byte {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:n]
}
