package pending

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/cespare/xxhash/v2"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

// Digest computes a hash chain over the effects of all log entries, by which nodes detect that their states have diverged:
//
//	digest(entry) = sha256(digest(entry before) | index 8 | effects)
//
// where the effects of its commands follow one another, each as a tag and
// fixed-size or length-prefixed fields:
//
//	'R' | revision 8 | ts 8 | changes 4            a new revision, then its changes:
//	'P' | length 4 | key | create 8 | version 8 | lease 8 | length 4 | value
//	'T' | ttl 8 | as 'P'                           the put of a key with a time to live
//	'O' | as 'P' or 'T'                            the put of a key that was created through a bucket
//	'o' | own ttl 8 | as 'O', 'P' or 'T'           a put that has asked its bucket for a time to live
//	'E', 'N'                                       see stored.ElapsedKey
//	'F'                                            see package dedup
//	'B', 'H', 'U'                                  see packages buckets, retention and backuppages
//	'x' | 2 x (length 4 | bytes)                   the state key and the row of a stored.PurgeMark
//	'y' | length 4 | bytes                         the row of stored.Purges
//	'D' | length 4 | key
//	'X' | length 4 | key                           its time had run out
//	'Z' | length 4 | key                           purged
//	'S' | time 8 | 2 x (length 4 | text)           the metadata of the revision or key before, unless 'W' implies it
//	'W' | time 8 | timed since 8                   the state's time after the entry, if it has one
//	'C' | compacted 8
//	'L' | id 8 | ttl 8 | ts 8                      a lease granted
//	'Y' | user 8                                   the owner of that lease
//	'V' | id 8                                     a lease that ended, before the revision it makes
//	'G' | length 4 | command.Roster                the roster
//	'K' | mod 8 | as 'P' or 'T'                    a key of a backup, or one with a new time to live
//	'I' | number 8 | oldest 8 | revision 8 | outcome 1 | 3 x (length 4 | bytes)
//
// With FastValues, a long value is represented by its 8-byte xxHash. A non-cryptographic hash is enough, because replicas diverge
// only by accident. In a command with deferred deletes, 'R' comes first, and the effects of features precede each part of the
// changes.
//
// Results and the encoded rows are not hashed. But the size of a remembered result decides when message ids are evicted (see
// dedup.slot.counted), and the oldest id is hashed under the tag 'I'. So the replies and error texts of batch.permit and
// batch.execute must be the same in all programs that support a cluster version. Errors of Check are not remembered, and their
// texts may change.
type Digest struct {
	FastValues bool

	h   hash.Hash
	buf []byte
}

// digestBufBytes is how many bytes a Digest buffers before it hashes them.
const digestBufBytes = 4 << 10

// longValueBytes is the size from which a value is represented by its xxHash, if Digest.FastValues is set.
const longValueBytes = 1024

// NewDigest returns a digest that is ready for Begin.
func NewDigest() Digest { return Digest{h: sha256.New()} }

// Begin starts the entry with this index. before is the digest of the previous entry.
func (d *Digest) Begin(before [32]byte, index uint64) {
	d.h.Reset()
	d.buf = append(d.buf[:0], before[:]...)
	d.buf = binary.BigEndian.AppendUint64(d.buf, index)
}

// End returns the digest of the entry.
func (d *Digest) End() (sum [32]byte) {
	d.flush()
	d.h.Sum(sum[:0])
	return sum
}

func (d *Digest) flush() {
	d.h.Write(d.buf)
	d.buf = d.buf[:0]
}

// Tag adds one byte to the digest.
func (d *Digest) Tag(b byte) { d.buf = append(d.buf, b) }

// Effect adds a change of state to the digest, as a feature has encoded it.
func (d *Digest) Effect(encoded []byte) {
	if len(d.buf)+len(encoded) > digestBufBytes {
		d.flush()
	}
	d.buf = append(d.buf, encoded...)
}

// Words adds numbers to the digest, in 8 bytes each.
func (d *Digest) Words(v ...uint64) {
	for _, w := range v {
		d.buf = binary.BigEndian.AppendUint64(d.buf, w)
	}
}

// Bytes adds the length of b and then b to the digest. A long b is hashed directly, without a copy into the buffer.
func (d *Digest) Bytes(b []byte) {
	d.buf = binary.BigEndian.AppendUint32(d.buf, uint32(len(b)))
	if len(d.buf)+len(b) <= digestBufBytes {
		d.buf = append(d.buf, b...)
		return
	}
	d.flush()
	d.h.Write(b)
}

// Text adds the length of s and then s to the digest.
func (d *Digest) Text(s string) {
	d.buf = binary.BigEndian.AppendUint32(d.buf, uint32(len(s)))
	d.buf = append(d.buf, s...)
}

// Revision adds a new revision to the digest, with its timestamp and its number of changes.
func (d *Digest) Revision(revision int64, ts uint64, changes int) {
	d.buf = append(d.buf, 'R')
	d.Words(uint64(revision), ts)
	d.buf = binary.BigEndian.AppendUint32(d.buf, uint32(changes))
}

// Changes adds each put and deletion of a key to the digest.
func (d *Digest) Changes(changes []*Version) {
	for _, v := range changes {
		switch {
		case v.Expired:
			d.buf = append(d.buf, 'X')
			d.Bytes(v.Key)
			continue
		case v.Purged:
			d.buf = append(d.buf, 'Z')
			d.Bytes(v.Key)
			continue
		case v.Deleted:
			d.buf = append(d.buf, 'D')
			d.Bytes(v.Key)
			continue
		}
		d.put(v)
	}
}

func (d *Digest) put(v *Version) {
	if v.Rec.OwnTTL != 0 {
		d.Tagged('o', v.Rec.OwnTTL)
	}
	if v.Rec.Owned {
		d.buf = append(d.buf, 'O')
	}
	if v.Rec.TTL > 0 {
		d.buf = append(d.buf, 'T')
		d.Words(uint64(v.Rec.TTL))
	}
	d.buf = append(d.buf, 'P')
	d.Bytes(v.Key)
	d.Words(uint64(v.Rec.Create), uint64(v.Rec.Version), uint64(v.Rec.Lease))
	if !d.FastValues || len(v.Rec.Value) < longValueBytes {
		d.Bytes(v.Rec.Value)
		return
	}
	d.buf = binary.BigEndian.AppendUint32(d.buf, uint32(len(v.Rec.Value)))
	d.Words(xxhash.Sum64(v.Rec.Value))
}

// Loaded adds to the digest a key that is written without a new revision: by a restore, or with a new time to live.
func (d *Digest) Loaded(v *Version) {
	d.buf = append(d.buf, 'K')
	d.Words(uint64(v.Rec.Mod))
	d.put(v)
	d.RevMeta(&v.Rec.RevMeta)
}

// RevMeta adds a revision's time, author and note to the digest, unless the metadata is zero.
func (d *Digest) RevMeta(s *stored.RevisionMeta) {
	if s.Time != 0 {
		d.buf = append(d.buf, 'S')
		d.Words(uint64(s.Time))
		d.Text(s.Author)
		d.Text(s.Note)
	}
}

// Time adds the state's current time to the digest, if the state has a time.
func (d *Digest) Time(m *stored.Meta) {
	if m.Time != 0 {
		d.buf = append(d.buf, 'W')
		d.Words(uint64(m.Time), uint64(m.TimedSince))
	}
}

// Compacted adds a compaction up to the given revision to the digest.
func (d *Digest) Compacted(revision int64) {
	d.buf = append(d.buf, 'C')
	d.Words(uint64(revision))
}

// Granted adds the grant of a lease to the digest, with the lease's owner if it has one.
func (d *Digest) Granted(id int64, l *stored.Lease) {
	d.buf = append(d.buf, 'L')
	d.Words(uint64(id), uint64(l.TTLMillis), uint64(l.Granted))
	if l.Owner != 0 {
		d.buf = append(d.buf, 'Y')
		d.Words(l.Owner)
	}
}

// Revoked adds the end of a lease to the digest.
func (d *Digest) Revoked(id int64) {
	d.buf = append(d.buf, 'V')
	d.Words(uint64(id))
}

// Roster adds the encoded roster, which has the cluster's members and version, to the digest.
func (d *Digest) Roster(encoded []byte) {
	d.buf = append(d.buf, 'G')
	d.Bytes(encoded)
}

// Auth adds the row of a user, a role or the auth settings to the digest. encoded is nil if the row was deleted.
func (d *Digest) Auth(key, encoded []byte) {
	d.buf = append(d.buf, 'U')
	d.Bytes(key)
	d.Bytes(encoded)
}

// Tagged adds a tag and one number to the digest. The comment of Digest lists the tags.
func (d *Digest) Tagged(tag byte, n int64) {
	d.buf = append(d.buf, tag)
	d.Words(uint64(n))
}
