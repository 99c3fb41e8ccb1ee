// Package snapshot encodes a state as a stream of bytes. Nodes send it to
// followers that are too far behind the log, and backups contain it.
//
// The stream, with numbers in big-endian:
//
//	"KVRMSNAP" version(4) length(4) metadata(length) crc(4)   header
//	length(4) crc(4) bytes(length)                            frames, length 1 to MaxFrameBytes
//	0(4) count(8) sha256(32)                                  trailer
//
// Metadata is raft's SnapshotMetadata in protobuf. A crc is CRC-32C, in the
// header over everything before it, in a frame over its bytes. Count is the
// number of records, and sha256 covers everything before it. The bytes of all
// frames together are one stream of records, which may cross frame boundaries:
//
//	kind(1) ts(8) key length(4) key [value length(4) value]   kind 1: value, 2: deletion
//
// The same versions in the same order always give the same bytes. Read succeeds
// only for a stream that Write completed: it detects any damage or truncation.
// The package does not sort versions, encrypt, compress, or read past the
// trailer.
package snapshot

import (
	"errors"
	"hash/crc32"
)

// ErrDamaged: the bytes are not a complete snapshot.
var ErrDamaged = errors.New("snapshot: corrupt or truncated")

// ErrNewerVersion: a newer version of the program wrote the stream.
var ErrNewerVersion = errors.New("snapshot: written by a newer version")

const (
	magic   = "KVRMSNAP"
	version = 1

	// MaxFrameBytes bounds what a frame carries.
	MaxFrameBytes = 256 << 10

	maxMetadataBytes = 64 << 10

	// A batch given to Incoming.Write is closed after either.
	batchMutations = 1000
	batchBytes     = 1 << 20
)

const (
	kindValue    = 1
	kindDeletion = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
