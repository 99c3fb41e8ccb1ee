package mvcc

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"

	"github.com/kvorum/kvorum/libs/core/store"
)

// digest chains what entries did to the state:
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
//	'E', 'N'                                       see elapsed.go
//	'F'                                            see dedupretention.go
//	'B', 'H', 'U'                                  see packages buckets, retention and journal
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
// With deferred deletes, the effects of features precede each part of the changes, and not 'R'.
//
// Results and the bytes that package store sees are not hashed. But the size of a
// remembered result decides which id is the oldest in 'I' (see slot.counted). So, like
// effects, the replies and error texts of batch.permit and batch.execute must be the
// same in all programs that support a cluster version. Errors of Check are not
// remembered, and their texts may change.
type digest struct {
	h   hash.Hash
	buf []byte
}

// digestBufBytes is how much is gathered before it is hashed.
const digestBufBytes = 4 << 10

func newDigest() digest { return digest{h: sha256.New()} }

func (d *digest) begin(before [32]byte, index uint64) {
	d.h.Reset()
	d.buf = append(d.buf[:0], before[:]...)
	d.buf = binary.BigEndian.AppendUint64(d.buf, index)
}

func (d *digest) end() (sum [32]byte) {
	d.flush()
	d.h.Sum(sum[:0])
	return sum
}

func (d *digest) flush() {
	d.h.Write(d.buf)
	d.buf = d.buf[:0]
}

func (d *digest) words(v ...uint64) {
	for _, w := range v {
		d.buf = binary.BigEndian.AppendUint64(d.buf, w)
	}
}

// bytes adds a field. A long one is not copied.
func (d *digest) bytes(b []byte) {
	d.buf = binary.BigEndian.AppendUint32(d.buf, uint32(len(b)))
	if len(d.buf)+len(b) <= digestBufBytes {
		d.buf = append(d.buf, b...)
		return
	}
	d.flush()
	d.h.Write(b)
}

func (d *digest) text(s string) {
	d.buf = binary.BigEndian.AppendUint32(d.buf, uint32(len(s)))
	d.buf = append(d.buf, s...)
}

func (d *digest) revision(revision int64, ts uint64, changes int) {
	d.buf = append(d.buf, 'R')
	d.words(uint64(revision), ts)
	d.buf = binary.BigEndian.AppendUint32(d.buf, uint32(changes))
}

func (d *digest) changes(changes []*version) {
	for _, v := range changes {
		switch {
		case v.expired:
			d.buf = append(d.buf, 'X')
			d.bytes(v.key)
			continue
		case v.purged:
			d.buf = append(d.buf, 'Z')
			d.bytes(v.key)
			continue
		case v.deleted:
			d.buf = append(d.buf, 'D')
			d.bytes(v.key)
			continue
		}
		d.put(v)
	}
}

func (d *digest) put(v *version) {
	if v.rec.owned {
		d.buf = append(d.buf, 'O')
	}
	if v.rec.ttl > 0 {
		d.buf = append(d.buf, 'T')
		d.words(uint64(v.rec.ttl))
	}
	d.buf = append(d.buf, 'P')
	d.bytes(v.key)
	d.words(uint64(v.rec.create), uint64(v.rec.version), uint64(v.rec.lease))
	d.bytes(v.rec.value)
}

// loaded is of a key that was put elsewhere.
func (d *digest) loaded(v *version) {
	d.buf = append(d.buf, 'K')
	d.words(uint64(v.rec.mod))
	d.put(v)
	d.revMeta(&v.rec.revMeta)
}

func (d *digest) revMeta(s *revisionMeta) {
	if s.time != 0 {
		d.buf = append(d.buf, 'S')
		d.words(uint64(s.time))
		d.text(s.author)
		d.text(s.note)
	}
}

func (d *digest) time(m *meta) {
	if m.time != 0 {
		d.buf = append(d.buf, 'W')
		d.words(uint64(m.time), uint64(m.timedSince))
	}
}

func (d *digest) compacted(revision int64) {
	d.buf = append(d.buf, 'C')
	d.words(uint64(revision))
}

func (d *digest) granted(id int64, l *lease) {
	d.buf = append(d.buf, 'L')
	d.words(uint64(id), uint64(l.ttlMillis), uint64(l.granted))
	if l.owner != 0 {
		d.buf = append(d.buf, 'Y')
		d.words(l.owner)
	}
}

func (d *digest) revoked(id int64) {
	d.buf = append(d.buf, 'V')
	d.words(uint64(id))
}

func (d *digest) roster(encoded []byte) {
	d.buf = append(d.buf, 'G')
	d.bytes(encoded)
}

func (d *digest) auth(key, encoded []byte) {
	d.buf = append(d.buf, 'U')
	d.bytes(key)
	d.bytes(encoded)
}

func (d *digest) remembered(s *slot, oldest uint64) {
	d.buf = append(d.buf, 'I')
	d.words(s.number, oldest, uint64(s.revision))
	d.buf = append(d.buf, byte(s.outcome))
	d.text(s.principal)
	d.text(s.msgID)
	d.bytes(s.hash)
}

// DigestAt reads the digest as of an earlier index, as far as the store still
// has it: else it fails with store.ErrNotFound.
func (p *Published) DigestAt(index uint64) ([32]byte, error) {
	if index > p.Index {
		return [32]byte{}, store.ErrNotFound
	}
	view, err := p.m.st.Read(store.EndOf(index))
	if errors.Is(err, store.ErrDiscarded) {
		return [32]byte{}, store.ErrNotFound
	} else if err != nil {
		return [32]byte{}, err
	}
	defer view.Close()
	b, err := view.Get(metaKey)
	if err != nil {
		return [32]byte{}, err
	}
	m, err := decodeMeta(b)
	if err == nil && m.index != index { // an older one, which happens to be left
		err = store.ErrNotFound
	}
	return m.digest, err
}
