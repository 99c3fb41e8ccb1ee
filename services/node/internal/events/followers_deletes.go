package events

import (
	"bytes"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// deleteSpansMax bounds the spans of deleted keys, and spanKeyBytesMax the keys at their ends. Longer keys are cut.
	deleteSpansMax  = 4096
	spanKeyBytesMax = 256
	// pollPagesMax bounds the pages of deletes that one proof reads, if it comes before the checkpoint of a compaction.
	pollPagesMax = 4
	// A proof scans the keys of its range. Ranges of more than smallRangeKeys keys are scanned one at a time, so that they delay no
	// other poll, and there is no proof for ranges of more than provenKeysMax keys.
	smallRangeKeys = 10_000
	provenKeysMax  = 1_000_000
)

// errProofPending means that the node may be able to prove in a moment that a range is unchanged.
var errProofPending = api.Errorf(api.KindUnavailable, "this node is still checking whether the range has changed in the compacted history: try again")

// CompactedDeletes proves that a key range has not changed in the compacted history, so that a quiet watch can resume.
//
// A put leaves its revision in the key, unless the key is deleted later. So only the deletes have to be remembered. They are read
// from the change records before those are trimmed, summarized in a bounded number of spans, and saved in a file
// (followers_deletesfile.go). A wrong proof would make a watch lose events silently. So whenever a change record is missing, as
// after a snapshot, or after another release has used the data directory, the summary starts anew. Any goroutine may use a
// CompactedDeletes.
type CompactedDeletes struct {
	path     string
	saved    int64      // the compacted revision at the last Save, or -1; owned by the caller of Save
	scanning sync.Mutex // held during the scan of a large range

	mu sync.Mutex
	// spans contain every delete after the revision since, up to the position through. Their elements never change.
	spans   eventwindow.KeySpans
	since   int64
	through api.Position
}

// Unchanged reports whether it is certain that a range had no event after a position, up to and including the compacted revision
// of p. It may fail with errProofPending.
func (d *CompactedDeletes) Unchanged(p *mvcc.Published, key, end []byte, after api.Position) (bool, error) {
	seen := after.Revision // the last revision of which the watch has all events
	if api.End(seen).After(after) {
		seen--
	}
	// A watch that has seen a revision which a restore has lost may have values that the store lacks.
	if len(key) == 0 || roster.GapAt(p.Roster, after.Revision) != nil {
		return false, nil
	}
	first, err := p.Range(&kvpb.RangeRequest{Key: key, RangeEnd: end, Revision: p.Compacted, KeysOnly: true, Limit: 1})
	switch {
	case err != nil:
		return false, err
	case len(end) == 0 && len(first.GetKvs()) == 1: // the key has existed since its last put, so no delete matters
		return first.GetKvs()[0].GetModRevision() <= seen, nil
	case first.GetCount() > provenKeysMax:
		return false, nil
	}
	if none, err := d.noneAfter(p, key, end, seen); !none {
		return false, err
	}
	if first.GetCount() > smallRangeKeys {
		if !d.scanning.TryLock() {
			return false, errProofPending
		}
		defer d.scanning.Unlock()
	}
	put, err := p.Range(&kvpb.RangeRequest{Key: key, RangeEnd: end, Revision: p.Compacted, KeysOnly: true, Limit: 1, MinModRevision: seen + 1})
	return err == nil && len(put.GetKvs()) == 0, err
}

// noneAfter reports whether it is certain that a range had no delete after the revision seen, up to the compacted revision of p.
func (d *CompactedDeletes) noneAfter(p *mvcc.Published, key, end []byte, seen int64) (bool, error) {
	for range pollPagesMax {
		done, err := d.readPage(p)
		if err != nil {
			return false, err
		}
		if done {
			spans, since := d.summary()
			return seen >= since && !slices.ContainsFunc(spans.In(cutKey(key), end), func(s eventwindow.KeySpan) bool { return s.Revision > seen }), nil
		}
	}
	return false, errProofPending
}

func (d *CompactedDeletes) summary() (spans eventwindow.KeySpans, since int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.spans, d.since
}

// readPage adds the next page of compacted deletes to the summary. It reports whether that now reaches the compacted revision of p.
func (d *CompactedDeletes) readPage(p *mvcc.Published) (done bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	goal := api.End(p.Compacted)
	if !goal.After(d.through) {
		return true, nil
	}
	page, err := p.Deletes(d.through)
	switch {
	case api.KindOf(err) == api.KindCompacted:
		d.spans, d.since, d.through = nil, p.Compacted, goal
		return true, nil
	case err != nil:
		return false, err
	}
	var added []eventwindow.KeySpan
	for _, e := range page.Events {
		// A later delete is left out: the watch gets its event, and it must not spoil the proof of the revisions before it.
		if revision := e.GetKv().GetModRevision(); revision <= p.Compacted {
			key := bytes.Clone(cutKey(e.GetKv().GetKey()))
			added = append(added, eventwindow.KeySpan{First: key, Last: key, Revision: revision})
		}
	}
	if len(added) > 0 {
		d.spans = eventwindow.SummarizeKeys(append(added, d.spans...), deleteSpansMax)
	}
	if page.More && goal.After(page.Through) {
		d.through = page.Through
		return false, nil
	}
	d.through = goal
	return true, nil
}

// cutKey shortens a key. The order of keys is preserved, so a range whose first key is cut too contains its cut keys.
func cutKey(key []byte) []byte { return key[:min(len(key), spanKeyBytesMax)] }
