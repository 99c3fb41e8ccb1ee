package mvcc

import (
	"encoding/binary"
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// BackupQuery asks for a page of everything as of one moment. All pages are of the moment
// that the first one was, from whichever node they come.
type BackupQuery struct {
	ask *kvpb.BackupRequest
	// head is what all pages say. The next one begins in part, after a place in it.
	head *kvpb.BackupPage
	ts   store.TS // 0: the first page has to find it
	part byte
	from []byte
	// Held reads as of that moment, if it is not nil. A page that is not the last one leaves
	// it open: while it is, no compaction takes what the next page needs. Give it to the
	// query for that, or close it.
	Held store.View
}

// The parts of a backup in their order. Users and roles go on from the number of a change,
// leases after an id, keys from a key.
const (
	backupAuth byte = iota
	backupLeases
	backupKeys
	backupRetention
	backupEnd
)

// A next is a kvpb.BackupPage of the head, whose own next is ts(8) part(1) place.
const backupPlaceBytes = 8 + 1

var errBackupNext = api.Errorf(api.KindBadRequest, "next is not a value returned by a backup page: restart the backup")

// NewBackupQuery refuses, with an *api.Error, what no page can have asked for.
func NewBackupQuery(ask *kvpb.BackupRequest) (*BackupQuery, error) {
	q := &BackupQuery{ask: ask, head: &kvpb.BackupPage{}}
	if ask.Revision < 0 {
		return nil, api.Errorf(api.KindBadRequest, "revision %d is negative", ask.Revision)
	}
	if len(ask.Next) == 0 && ask.Entry != 0 && ask.Revision != 0 {
		return nil, api.Errorf(api.KindBadRequest, "give either a revision or an entry")
	}
	if len(ask.Next) == 0 {
		return q, nil
	}
	if proto.Unmarshal(ask.Next, q.head) != nil || len(q.head.Next) < backupPlaceBytes || q.head.Revision != ask.Revision {
		return nil, errBackupNext
	}
	place := q.head.Next
	q.head.Next = nil
	q.ts, q.part, q.from = store.TS(binary.BigEndian.Uint64(place)), place[8], place[backupPlaceBytes:]
	if q.part >= backupEnd || q.part < backupKeys && len(q.from) != 8 {
		return nil, errBackupNext
	}
	return q, nil
}

// Awaits is what a state must have applied to answer. The first page without a revision
// is to be linearizable.
func (q *BackupQuery) Awaits() (index uint64, revision int64) { return q.ts.Index(), q.ask.Revision }

// Newest tells whether the page is the first one, of the newest revision.
func (q *BackupQuery) Newest() bool { return q.ts == 0 && q.ask.Revision == 0 }

// Moment is the same for all pages, but 0 before the first.
func (q *BackupQuery) Moment() store.TS { return q.ts }

// Backup gives a page of up to about maxBytes, as protobuf has it. now and cluster are for
// what the first page says.
func (p *Published) Backup(q *BackupQuery, now int64, cluster uint64, maxBytes int) (page []byte, err error) {
	defer func() {
		if q.Held != nil && (err != nil || q.part == backupEnd) {
			q.Held.Close()
			q.Held = nil
		}
	}()
	maxBytes = min(maxBytes, p.m.limits.answerBytes)
	first := &kvpb.BackupPage{} // what only the first page has
	switch {
	case q.ts == 0 && q.ask.Entry != 0:
		err = p.beginEntry(q, first, cluster, maxBytes)
	case q.ts == 0:
		first.Members = roster.IDs(p.Roster)
		if err = p.beginBackup(q, now, cluster); err == nil && !q.ask.WithoutKeys {
			first.LastChange, err = p.describeRevision(q.head.Revision, maxBytes)
		}
	case q.head.ClusterId != cluster, q.head.ClusterUid != "" && q.head.ClusterUid != p.Roster.GetUid():
		err = errBackupNext
	case q.Held == nil:
		q.Held, err = p.readAt(q.ts, q.head.Revision)
	}
	if err != nil {
		return nil, err
	}
	w := backupWriter{src: &source{view: q.Held, ts: q.ts, budget: p.budget}, q: q, max: maxBytes}
	if err := w.src.spend(w.max); err != nil {
		return nil, err
	}
	w.buf, err = proto.Marshal(q.head)
	if err = errors.Join(err, w.add(first)); err == nil {
		w.max += len(w.buf) // so that something fits
		err = w.run(p)
	}
	return w.buf, err
}

// beginBackup finds the moment that a backup is of, and what all of its pages say.
func (p *Published) beginBackup(q *BackupQuery, now int64, cluster uint64) error {
	p, view, err := p.open()
	if err != nil {
		return err
	}
	src, _, err := p.source(view, q.ask.Revision)
	if err != nil {
		view.Close()
		return err
	}
	if q.Held = src.view; src.view != view {
		view.Close()
	}
	q.head = &kvpb.BackupPage{Revision: q.ask.Revision, ClusterId: cluster, ClusterUid: p.Roster.GetUid(), Term: p.Term}
	if q.ts, q.from = src.ts, make([]byte, 8); src.ts == 0 {
		q.ts, q.head.Revision, q.head.TimeMillis = p.TS, p.Revision, now
	}
	err = describeJournal(q.head, src.view)
	if err == nil && !q.ask.WithoutKeys {
		q.head.Count, err = src.count([]byte{0}, []byte{0})
	}
	return err
}

// backupWriter writes one page. Protobuf messages written one after the other are one
// message, with the lists of all.
type backupWriter struct {
	src     *source
	q       *BackupQuery
	buf     []byte
	max     int
	scratch []byte
}

// run writes the parts until the page is full.
func (w *backupWriter) run(p *Published) error {
	for ; w.q.part < backupEnd; w.q.part++ {
		var next []byte // where the part goes on
		var err error
		switch w.q.part {
		case backupAuth:
			next, err = w.auth()
		case backupLeases:
			next, err = w.leases()
		case backupKeys:
			if !w.q.ask.WithoutKeys {
				next, err = w.keys()
			}
		case backupRetention:
			if !w.q.ask.WithoutKeys {
				next, err = w.retention(p)
			}
		}
		if err != nil || next != nil {
			return errors.Join(err, w.end(next))
		}
		if w.q.ask.Entry != 0 { // it has no other part
			w.q.part = backupEnd
			break
		}
		if w.q.from = nil; w.q.part == backupAuth {
			w.q.from = make([]byte, 8)
		}
	}
	return nil
}

// end says where the next page begins.
func (w *backupWriter) end(next []byte) error {
	place := append(binary.BigEndian.AppendUint64(nil, uint64(w.q.ts)), w.q.part)
	w.q.head.Next = append(place, next...)
	cursor, err := proto.Marshal(w.q.head)
	if err == nil {
		err = w.add(&kvpb.BackupPage{Next: cursor})
	}
	return err
}

func (w *backupWriter) add(p *kvpb.BackupPage) (err error) {
	w.buf, err = (proto.MarshalOptions{}).MarshalAppend(w.buf, p)
	return err
}

func (w *backupWriter) auth() ([]byte, error) {
	s, err := readAuth(w.src.view)
	if err != nil {
		return nil, err
	}
	changes := s.Backup()
	from := min(binary.BigEndian.Uint64(w.q.from), uint64(len(changes)))
	to, size := from, 0
	for to < uint64(len(changes)) && (to == from || len(w.buf)+size < w.max) {
		size += proto.Size(changes[to])
		to++
	}
	err = w.add(&kvpb.BackupPage{Auth: &kvpb.BackupAuth{Revision: s.Settings.Revision, Changes: changes[from:to], Continues: from > 0}})
	if err != nil || to == uint64(len(changes)) {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, to), nil
}

func (w *backupWriter) leases() (next []byte, err error) {
	last := int64(binary.BigEndian.Uint64(w.q.from))
	err = scanLeases(w.src.view, last, func(id int64, l *lease) (bool, error) {
		if len(w.buf) >= w.max {
			next = binary.BigEndian.AppendUint64(nil, uint64(last))
			return false, nil
		}
		last = id
		return true, w.add(&kvpb.BackupPage{Leases: []*kvpb.BackupLease{{Id: id, TtlMillis: l.ttlMillis}}})
	})
	return next, err
}

// fewKeys are not worth the memory of a whole page from the beginning.
const fewKeys = 1000

func (w *backupWriter) keys() (next []byte, err error) {
	if w.q.head.Count > fewKeys {
		w.buf = slices.Grow(w.buf, w.max+w.max/16)
	}
	var subs []int64
	err = w.src.scan(w.q.from, []byte{0}, false, func(i *item) (bool, error) {
		if len(w.buf)+2*len(subs) >= w.max {
			next = append([]byte{}, i.key...)
			return false, nil
		}
		rec, err := i.record()
		if err != nil {
			return false, err
		}
		value := rec.value
		if rec.chunks() > 0 {
			if value, err = w.src.value(i.key, rec); err != nil {
				return false, err
			}
		}
		w.key(i.key, value, rec)
		subs = append(subs, int64(rec.sub))
		return true, nil
	})
	return next, errors.Join(err, w.add(&kvpb.BackupPage{Subs: subs}))
}

// The numbers of kvpb.KeyValue's fields, and that of BackupPage.kvs.
const (
	fieldKey protowire.Number = iota + 1
	fieldValue
	fieldCreate
	fieldMod
	fieldVersion
	fieldLease
	fieldTTL
	fieldTime
	fieldAuthor
	fieldNote
	fieldBucketOwned

	fieldKvs = 6
)

// key writes a key without making a message of it: there are millions.
func (w *backupWriter) key(key, value []byte, rec *record) {
	b := protowire.AppendBytes(protowire.AppendTag(w.scratch[:0], fieldKey, protowire.BytesType), key)
	for i, v := range [...]int64{rec.create, rec.mod, rec.version, rec.lease, rec.ttl, rec.stamp.time} {
		if v != 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, fieldCreate+protowire.Number(i), protowire.VarintType), uint64(v))
		}
	}
	for i, text := range [...]string{rec.stamp.author, rec.stamp.note} {
		if text != "" {
			b = protowire.AppendString(protowire.AppendTag(b, fieldAuthor+protowire.Number(i), protowire.BytesType), text)
		}
	}
	if rec.owned {
		b = protowire.AppendVarint(protowire.AppendTag(b, fieldBucketOwned, protowire.VarintType), 1)
	}
	b = protowire.AppendVarint(protowire.AppendTag(b, fieldValue, protowire.BytesType), uint64(len(value)))
	w.scratch = b
	w.buf = protowire.AppendTag(w.buf, fieldKvs, protowire.BytesType)
	w.buf = protowire.AppendVarint(w.buf, uint64(len(b)+len(value)))
	w.buf = append(append(w.buf, b...), value...)
}
