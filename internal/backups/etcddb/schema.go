package etcddb

import (
	"encoding/binary"
	"errors"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
)

var (
	// ErrForeign means that the file is not an etcd database.
	ErrForeign = errors.New("not an etcd database: want a file from `etcdctl snapshot save`, or member/snap/db")
	// ErrDamaged means that the file is corrupt or truncated.
	ErrDamaged = errors.New("the database is corrupt or truncated: its checksum or its structure is invalid")
	// ErrInUse means that a running etcd has the file open.
	ErrInUse = errors.New("a running etcd is using this database: take a snapshot with `etcdctl snapshot save`, or import from its endpoint")
	// ErrNewer means that a newer etcd wrote the file, which may have data that the conversion would lose.
	ErrNewer = errors.New("the database was written by an etcd newer than 3.7, which this version does not support")
)

// These are the names of etcd's bbolt buckets, and of the keys in the buckets meta and auth.
var (
	bucketKey   = []byte("key")
	bucketLease = []byte("lease")
	bucketMeta  = []byte("meta")
	bucketAuth  = []byte("auth")
	bucketUsers = []byte("authUsers")
	bucketRoles = []byte("authRoles")

	// bucketsElse are further bbolt buckets that etcd creates, and that some of its tools expect.
	bucketsElse = [][]byte{[]byte("alarm"), []byte("cluster"), []byte("members"), []byte("members_removed")}

	metaCompactBegun = []byte("scheduledCompactRev")
	metaCompactEnded = []byte("finishedCompactRev")
	metaIndex        = []byte("consistent_index")
	metaTerm         = []byte("term")
	metaVersion      = []byte("storageVersion")

	authEnabled  = []byte("authEnabled")
	authRevision = []byte("authRevision")
)

const (
	// newestMinor is the minor version of the newest etcd whose databases can be read.
	newestMinor = 7
	// Version is the storage version of the databases that this package writes. It is the first storage version that etcd
	// defines, so etcd 3.6 accepts these databases too.
	Version = "3.6.0"

	revisionBytes = 8 + 1 + 8
	tombstone     = 't' // follows the revision key of a deletion
)

// revisionKey returns etcd's database key for a change: its revision and its sub-revision.
func revisionKey(revision, sub int64) []byte {
	return appendRevisionKey(make([]byte, 0, revisionBytes+1), revision, sub)
}

func appendRevisionKey(b []byte, revision, sub int64) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(revision))
	return binary.BigEndian.AppendUint64(append(b, '_'), uint64(sub))
}

// parseRevision is the inverse of revisionKey; deleted reports the tombstone suffix.
func parseRevision(k []byte) (revision int64, deleted, ok bool) {
	if len(k) < revisionBytes || len(k) > revisionBytes+1 || k[8] != '_' {
		return 0, false, false
	}
	revision = int64(binary.BigEndian.Uint64(k))
	return revision, len(k) > revisionBytes && k[revisionBytes] == tombstone, revision >= 0
}

// These are the field numbers of leasepb.Lease. The message is encoded by hand, because it is in the module of etcd's server.
const (
	leaseID      protowire.Number = 1
	leaseSeconds protowire.Number = 2
)

func appendLease(b []byte, id, seconds int64) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, leaseID, protowire.VarintType), uint64(id))
	return protowire.AppendVarint(protowire.AppendTag(b, leaseSeconds, protowire.VarintType), uint64(seconds))
}

// field returns the value of a field in an encoded protobuf message. ok is false if the message is malformed.
func field(b []byte, want protowire.Number) (number uint64, content []byte, ok bool) {
	r := protoparts.NewReader(b)
	for r.Next() {
		if r.Number == want {
			number, content = uint64(r.Int), r.Bytes
		}
	}
	if r.Err() != nil {
		return 0, nil, false
	}
	return number, content, true
}
