package retained

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Limits bound the work of one command. They are the same on all nodes.
type Limits struct {
	StepRows  int // rows that a sweep, a purge or a change of a rule visits or removes
	CopyBytes int // values that the commands of a log entry copy together
	// ScanRows is how many rows a rule may have deleted before scans of its rows are bounded,
	// and the revisions of such a scan.
	ScanRows int64
}

// Digest receives the effects of commands: a tag, a rule's prefix or a key, and numbers.
type Digest func(tag byte, key []byte, numbers ...int64)

// The tags of effects.
const (
	effectRule    = 'r' // prefix; id, bucket, policy, since
	effectKept    = 'k' // key; id, revision, sub, replaced, flags
	effectDropped = 'd' // key; id, revision
	effectLow     = 'l' // no key; whether space is low
)

// Writer makes the changes of one batch of commands, and reads its own writes. It has no
// rollback: its methods change nothing if they return an *api.Error, and any other error ends
// the batch.
type Writer struct {
	Reader
	// ExpireEarlierMarkers applies the TTL of a marker that becomes the oldest version of its key.
	// Cluster version 3 leaves it until the key is next trimmed.
	ExpireEarlierMarkers bool
	// Version7 has new rows record Version.Owned, and has the markers of expired keys counted in Counts.Expiries.
	Version7 bool
	// Account, if not nil, is told the bytes of each row that is added, and negated of each that is removed.
	Account func(key []byte, bytes int64)

	limits Limits
	digest Digest

	owned    map[uint64]*Rule // the copies that it may change, by id
	dirty    []*Rule          // whose rows are out of date
	covering []*Rule
	bytes    int // see Written

	// Of the current command:
	ts       store.TS
	now      int64
	muts     []*store.Mutation
	left     Limits
	paused   bool // its passes copy nothing
	reshaped bool // rules have changed in more than their counts
}

// NewWriter returns a Writer for a view with its rules. live must include the batch's writes.
func NewWriter(view store.View, rules *Rules, live Live, limits Limits, digest Digest) *Writer {
	return &Writer{
		Reader: Reader{Rules: rules.clone(), rows: rows{view: view, written: newWritten()}, live: live},
		limits: limits, digest: digest, owned: map[uint64]*Rule{},
	}
}

// Begin starts a command with its TS and time. It does nothing if that is the current one.
func (w *Writer) Begin(ts store.TS, now int64) {
	if ts == w.ts {
		return
	}
	if ts.Index() != w.ts.Index() {
		w.left.CopyBytes = w.limits.CopyBytes
	}
	w.ts, w.now, w.left.StepRows = ts, now, w.limits.StepRows
	w.paused = w.Rules.low
	if w.paused {
		w.left.CopyBytes = 0
	}
}

// Written is about how many bytes of rows the batch has written.
func (w *Writer) Written() int { return w.bytes }

// EndCommand appends the command's writes to muts.
func (w *Writer) EndCommand(muts []store.Mutation) []store.Mutation {
	if w.rows.bulk != nil {
		muts = w.endBulk(muts)
	}
	if w.reshaped {
		w.writeRules()
		w.Rules.updateHold()
		w.reshaped = false
	}
	return w.appendWrites(muts)
}

func (w *Writer) appendWrites(muts []store.Mutation) []store.Mutation {
	muts = slices.Grow(muts, len(w.muts))
	for _, m := range w.muts {
		muts = append(muts, *m)
	}
	w.muts = w.muts[:0]
	return muts
}

// EndEntry appends the rules whose counts the commands of an entry have changed. A view as of
// an earlier command of the entry has the counts from before.
func (w *Writer) EndEntry(index uint64, muts []store.Mutation) []store.Mutation {
	w.ts = store.EndOf(index)
	w.writeRules()
	return w.EndCommand(muts)
}

func (w *Writer) writeRules() {
	for _, r := range w.dirty {
		c, stateKey := encoder(128+len(r.Prefix)+len(r.cursor)), ruleKey(r.id)
		r.fields(&c)
		w.write(stateKey, c.seal(stateKey))
		r.dirty = false
	}
	w.dirty = w.dirty[:0]
}

// write writes a row, or deletes it for nil. A command writes one version of each row.
func (w *Writer) write(stateKey, row []byte) {
	mut := store.Mutation{Key: stateKey, Value: row, TS: w.ts, Delete: row == nil}
	w.bytes += len(stateKey) + len(row)
	if w.rows.bulk != nil {
		w.rows.bulk.write(mut)
		return
	}
	m := new(mut)
	if old, ok := w.rows.written.Set(m); ok && old.TS == w.ts {
		*old = *m
		w.rows.written.Set(old)
		return
	}
	w.muts = append(w.muts, m)
}

// writeEmpty writes a row without fields.
func (w *Writer) writeEmpty(stateKey []byte) {
	c := encoder(0)
	w.write(stateKey, c.seal(stateKey))
}

// edit returns the Writer's own copy of a rule, and schedules its row to be written.
func (w *Writer) edit(r *Rule) *Rule {
	own := w.owned[r.id]
	if own == nil {
		own = new(Rule)
		*own, w.owned[r.id] = *r, own
		if r.removed {
			w.Rules.removed[slices.Index(w.Rules.removed, r)] = own
		} else {
			w.Rules.put(own)
		}
	}
	if !own.dirty {
		own.dirty, w.dirty = true, append(w.dirty, own)
	}
	return own
}

// SetRule creates or changes a rule, or removes it if the policy has 0 versions. revision is
// the store's. It does the first step of the work that follows from the change.
func (w *Writer) SetRule(prefix string, bucket bool, p Policy, revision int64) error {
	r := w.Rules.Find(prefix, bucket)
	switch {
	case r == nil && p.Versions == 0, r != nil && r.Policy == p:
		return nil
	case r == nil:
		if err := w.Rules.admit(prefix, bucket); err != nil {
			return err
		}
		r = w.create(Rule{Prefix: prefix, Bucket: bucket, Policy: p, Since: Moment{revision, w.now}})
	default:
		r = w.edit(r)
		r.Policy = p
		r.requestPass()
	}
	w.changed(r)
	if p.Versions > 0 {
		return w.pass(r)
	}
	return w.remove(r)
}

func (w *Writer) create(r Rule) *Rule {
	w.Rules.lastID++
	w.writeShared()
	r.id, r.passing, r.adopting = w.Rules.lastID, r.Bucket, r.Bucket
	return w.edit(&r)
}

// writeShared writes the row of rule 0, which has what concerns all rules.
func (w *Writer) writeShared() {
	last, c, stateKey := int64(w.Rules.lastID), encoder(8), ruleKey(0)
	c.ints(&last)
	if w.Rules.low { // absent otherwise, as in cluster version 3
		c.flags(&w.Rules.low)
	}
	w.write(stateKey, c.seal(stateKey))
}

func (w *Writer) changed(r *Rule) {
	w.reshaped = true
	w.digest(effectRule, []byte(r.Prefix), int64(r.id), bits(r.Bucket), r.Policy.Versions, r.ReplacedForMillis, r.MaxAgeMillis,
		r.DeletedForMillis, r.ExpiredForMillis, r.Since.Revision, r.Since.Time, r.Forgotten.Revision)
}

func bits(flags ...bool) (n int64) {
	for i, set := range flags {
		if set {
			n |= 1 << i
		}
	}
	return n
}

// admit checks the limits for a new rule. Buckets have limits of their own.
func (s *Rules) admit(prefix string, bucket bool) error {
	if bucket {
		return nil
	}
	count, depth := 0, s.depth(prefix)
	for r := range s.All() {
		if r.Bucket {
			continue
		}
		count++
		if len(r.Prefix) > len(prefix) && r.Prefix[:len(prefix)] == prefix {
			depth = max(depth, s.depth(r.Prefix))
		}
	}
	switch {
	case count >= api.MaxRetentionRules:
		return api.Errorf(api.KindTooLarge, "there are %d retention rules already: remove one first", count)
	case depth >= api.MaxNestedRules:
		return api.Errorf(api.KindTooLarge, "more than %d retention rules would cover the same key", api.MaxNestedRules)
	}
	return nil
}

// depth counts the rules that cover a key, apart from a bucket's.
func (s *Rules) depth(key string) (n int) {
	for _, r := range s.Covering(nil, []byte(key)) {
		if !r.Bucket {
			n++
		}
	}
	return n
}
