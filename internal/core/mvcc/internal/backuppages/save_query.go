package backuppages

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// BackupQuery asks for one page of a backup. All pages show the same state as the first page, whichever node answers.
type BackupQuery struct {
	// Held is a view of the state that is being backed up, or nil. After any page but the last, the view stays open, which keeps
	// compactions from discarding the state. The caller must pass it to the query for the next page, or close it.
	Held store.View

	ask  *kvpb.BackupRequest
	head *kvpb.BackupPage // the fields that all pages have
	ts   store.TS         // the TS of the state; 0 before the first page
	part byte             // the section of the backup in which the page begins
	from []byte           // the cursor within that section
}

// These are the parts (sections) of a backup, in order. The features' parts follow from partFeatures on. Each part has its own
// kind of cursor: the index of a change in partAuth, the last lease id in partLeases, and the next key in partKeys.
const (
	partAuth byte = iota
	partLeases
	partKeys
	partFeatures

	partEnd byte = 0xff
)

// The field next of a page is an encoded BackupPage with the fields that all pages share. The field next of that inner page is
//
//	ts 8 | part 1 | cursor
const nextHeaderBytes = 8 + 1

var errNext = api.Errorf(api.KindBadRequest, "next is not a value returned by a backup page: restart the backup")

// NewBackupQuery returns an *api.Error for an invalid request. features is the number of parts that features add.
func NewBackupQuery(ask *kvpb.BackupRequest, features int) (*BackupQuery, error) {
	q := &BackupQuery{ask: ask, head: &kvpb.BackupPage{}}
	switch {
	case ask.Revision < 0:
		return nil, api.Errorf(api.KindBadRequest, "revision %d is negative", ask.Revision)
	case len(ask.Next) == 0 && ask.Entry != 0 && ask.Revision != 0:
		return nil, api.Errorf(api.KindBadRequest, "give either a revision or an entry")
	case len(ask.Next) == 0:
		return q, nil
	case proto.Unmarshal(ask.Next, q.head) != nil || len(q.head.Next) < nextHeaderBytes || q.head.Revision != ask.Revision:
		return nil, errNext
	}
	next := q.head.Next
	q.head.Next = nil
	q.ts, q.part, q.from = store.TS(binary.BigEndian.Uint64(next)), next[8], next[nextHeaderBytes:]
	if int(q.part) >= int(partFeatures)+features || (q.part < partKeys && len(q.from) != 8) {
		return nil, errNext
	}
	return q, nil
}

// Awaits returns the log index and the revision that a node must have applied before it answers. A first page without a revision
// needs a linearizable read instead: see Newest.
func (q *BackupQuery) Awaits() (index uint64, revision int64) { return q.ts.Index(), q.ask.Revision }

// Newest reports whether the query asks for the first page of a backup of the newest revision.
func (q *BackupQuery) Newest() bool { return q.ts == 0 && q.ask.Revision == 0 }

// Moment is the TS of the backup's state, or 0 before the first page.
func (q *BackupQuery) Moment() store.TS { return q.ts }
