package backuppages

import (
	"encoding/binary"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// pageWriter writes one page. It appends separately encoded messages, which protobuf decodes as one message with the repeated fields
// of all of them.
type pageWriter struct {
	state    SourceState
	features []feature.Backup
	q        *BackupQuery
	buf      []byte
	max      int
	scratch  []byte
}

// run writes the sections of the backup in order, until the page is full.
func (w *pageWriter) run() error {
	q := w.q
	for q.part != partEnd {
		var next []byte // the cursor within the current section
		var err error
		switch {
		case q.part == partAuth:
			next, err = w.auth()
		case q.part == partLeases:
			next, err = w.leases()
		case q.ask.WithoutKeys:
		case q.part == partKeys:
			next, err = w.keys()
		default:
			next, err = w.features[q.part-partFeatures].Save(w.state, w, q.from)
		}
		if err != nil || next != nil {
			return errors.Join(err, w.end(next))
		}
		q.part, q.from = q.part+1, nil
		if q.part == partLeases {
			q.from = make([]byte, 8)
		}
		if q.ask.Entry != 0 || int(q.part) == int(partFeatures)+len(w.features) { // the pages of a journal entry contain only users and roles
			q.part = partEnd
		}
	}
	return nil
}

// Full implements feature.Page.
func (w *pageWriter) Full() bool { return len(w.buf) >= w.max }

// end adds the cursor of the next page.
func (w *pageWriter) end(next []byte) error {
	place := append(binary.BigEndian.AppendUint64(nil, uint64(w.q.ts)), w.q.part)
	w.q.head.Next = append(place, next...)
	cursor, err := proto.Marshal(w.q.head)
	if err == nil {
		err = w.Add(&kvpb.BackupPage{Next: cursor})
	}
	return err
}

// Add implements feature.Page.
func (w *pageWriter) Add(p *kvpb.BackupPage) (err error) {
	w.buf, err = (proto.MarshalOptions{}).MarshalAppend(w.buf, p)
	return err
}

func (w *pageWriter) auth() ([]byte, error) {
	s, err := w.state.Auth()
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
	err = w.Add(&kvpb.BackupPage{Auth: &kvpb.BackupAuth{Revision: s.Settings.Revision, Changes: changes[from:to], Continues: from > 0}})
	if err != nil || to == uint64(len(changes)) {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, to), nil
}

func (w *pageWriter) leases() (next []byte, err error) {
	last := int64(binary.BigEndian.Uint64(w.q.from))
	err = w.state.Leases(last, func(id, ttlMillis int64) (bool, error) {
		if w.Full() {
			next = binary.BigEndian.AppendUint64(nil, uint64(last))
			return false, nil
		}
		last = id
		return true, w.Add(&kvpb.BackupPage{Leases: []*kvpb.BackupLease{{Id: id, TtlMillis: ttlMillis}}})
	})
	return next, err
}
