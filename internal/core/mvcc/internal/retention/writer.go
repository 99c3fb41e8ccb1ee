package retention

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// WriteLimits bound the work of one command. They affect what is stored, so they are the same on all nodes.
type WriteLimits struct {
	// StepRows is how many rows a sweep, a purge or a change of a rule visits or removes in one step.
	StepRows int
	// CopyBytes is how many bytes of values the commands of one log entry copy together.
	CopyBytes int
	// ScanRows is how many rows a retention rule may have deleted before each scan of its rows is limited in range (see
	// Writer.churned). It is also the least number of revisions that such a scan of the revision index covers.
	ScanRows int64
}

// digestFunc adds a change of the retention state to the digest by which nodes compare their states. A change consists of a tag, a
// rule's prefix or a key, and numbers.
type digestFunc func(tag byte, key []byte, numbers ...int64)

// These tags identify the changes that are passed to a digestFunc. Each comment lists the key argument, and then the numbers.
const (
	effectRule    = 'r' // a rule was set: its prefix; id, bucket, policy, since
	effectKept    = 'k' // a version was retained: its key; rule id, revision, sub, replaced, flags
	effectDropped = 'd' // a version was removed: its key; rule id, revision
	effectLow     = 'l' // free space has become low or sufficient: no key; whether space is low
)

// Writer makes the changes of one batch of commands, and reads its own writes. For each command, you call Begin, then
// the methods that change something, and then EndCommand. EndEntry follows the last command of each log entry.
//
// A Writer has no rollback: its methods change nothing if they return an *api.Error, and any other error ends the
// batch.
type Writer struct {
	Reader
	// ExpireEarlierMarkers says that a delete marker's own time to live takes effect as soon as the marker becomes the oldest
	// version of its key. In cluster version 3, the time to live takes effect only when the key's versions are next trimmed.
	ExpireEarlierMarkers bool
	// OwnedPuts says that new rows record Version.Owned, and that new markers of expired keys are counted in
	// Counts.Expiries.
	OwnedPuts bool
	// Account, if it is not nil, is called with the bytes of each row that is added, and with the negated bytes of
	// each row that is removed.
	Account func(key []byte, bytes int64)

	limits WriteLimits
	digest digestFunc

	// owned has the Writer's own copies of rules, by id. The Writer changes no other Rule.
	owned map[uint64]*Rule
	// dirty has exactly the rules whose dirty flag is set and whose rows are still needed.
	dirty []*Rule
	// covering is reused for the rules that cover a key.
	covering []*Rule

	// The remaining fields describe the current command.

	ts  store.TS // the TS of all its writes
	now int64    // its time, as Unix time in nanoseconds
	// muts has the command's writes that have not been returned yet, at most one for each state key. They are also in
	// rows.written.
	muts []*store.Mutation
	// budget is the unused part of limits. Its StepRows is reset for each command, and its CopyBytes for each log entry. Both can
	// become negative.
	budget WriteLimits
	// copiesPaused says that the current command's passes over keys copy no replaced values, because space is low.
	copiesPaused bool
	// rulesChanged says that the command has changed more of a rule than its counts. Such a rule's row is written with the
	// command, and not at the end of the entry.
	rulesChanged bool
	survey       survey
}

// newWriter returns a Writer for a view with its rules. live must include the batch's writes.
func newWriter(view store.View, rules *Rules, live liveSource, limits WriteLimits, digest digestFunc) *Writer {
	return &Writer{
		Rules: rules.clone(), rows: rows{view: view, written: newWritten()}, live: live,
		limits: limits, digest: digest, owned: map[uint64]*Rule{},
	}
}

// Begin starts a command with its timestamp and time. It does nothing if that command has already begun.
func (w *Writer) Begin(ts store.TS, now int64) {
	if ts == w.ts {
		return
	}
	if ts.Index() != w.ts.Index() {
		w.budget.CopyBytes = w.limits.CopyBytes
	}
	w.ts, w.now, w.budget.StepRows = ts, now, w.limits.StepRows
	w.copiesPaused = w.Rules.low
	if w.copiesPaused {
		w.budget.CopyBytes = 0
	}
}

// EndCommand appends the command's writes to muts.
func (w *Writer) EndCommand(muts []store.Mutation) []store.Mutation {
	w.survey = survey{}
	if w.rows.largeDelete != nil {
		muts = w.endLargeDelete(muts)
	}
	if w.rulesChanged {
		w.writeRules()
		w.Rules.updateHold()
		w.rulesChanged = false
	}
	return w.appendWrites(muts)
}

// appendWrites moves the current command's writes to muts.
func (w *Writer) appendWrites(muts []store.Mutation) []store.Mutation {
	muts = slices.Grow(muts, len(w.muts))
	for _, m := range w.muts {
		muts = append(muts, *m)
	}
	w.muts = w.muts[:0]
	return muts
}

// EndEntry appends the rows of the retention rules whose counts were changed by the commands of a log entry. A change of only the
// counts does not write a rule's row at once, so a view as of a command in the middle of the entry can have outdated counts.
func (w *Writer) EndEntry(index uint64, muts []store.Mutation) []store.Mutation {
	w.ts = store.EndOf(index)
	w.writeRules()
	return w.EndCommand(muts)
}

// writeRules writes the rows of all dirty rules.
func (w *Writer) writeRules() {
	for _, r := range w.dirty {
		c, stateKey := encoder(128+len(r.Prefix)+len(r.cursor)), ruleKey(r.id)
		r.fields(&c)
		w.write(stateKey, c.seal(stateKey))
		r.dirty = false
	}
	w.dirty = w.dirty[:0]
}

// write writes a row, or deletes it if row is nil. The store takes only one version of a row for each TS, so a second
// write by the same command replaces the first.
func (w *Writer) write(stateKey, row []byte) {
	mut := store.Mutation{Key: stateKey, Value: row, TS: w.ts, Delete: row == nil}
	if w.rows.largeDelete != nil {
		w.rows.largeDelete.write(mut)
		return
	}
	added := new(mut)
	earlier, replaced := w.rows.written.Set(added)
	if replaced && earlier.TS == w.ts {
		*earlier = mut // overwrite in place, because w.muts points to the earlier mutation
		w.rows.written.Set(earlier)
		return
	}
	w.muts = append(w.muts, added)
}

// writeEmpty writes a row without fields.
func (w *Writer) writeEmpty(stateKey []byte) {
	c := encoder(0)
	w.write(stateKey, c.seal(stateKey))
}

// edit returns the Writer's own copy of a rule, which the caller may change, and schedules the rule's row to be
// written.
func (w *Writer) edit(r *Rule) *Rule {
	own := w.owned[r.id]
	if own == nil {
		own = new(*r)
		w.owned[r.id] = own
		if r.removed {
			w.Rules.removed[slices.Index(w.Rules.removed, r)] = own
		} else {
			w.Rules.put(own)
		}
	}
	if !own.dirty {
		own.dirty = true
		w.dirty = append(w.dirty, own)
	}
	return own
}

// SetRule creates or changes a rule, or removes it if the policy has 0 versions. revision is the store's current one.
// SetRule also does the first step of the work that follows from the change, and leaves the rest to Sweep.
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

// create gives a new retention rule its id and adds it. A bucket's rule begins with a background pass that counts and indexes the
// existing keys. Other rules need no such pass, because they do not count live records.
func (w *Writer) create(r Rule) *Rule {
	w.Rules.lastID++
	w.writeShared()
	r.id, r.passing, r.adopting = w.Rules.lastID, r.Bucket, r.Bucket
	return w.edit(&r)
}

// writeShared writes the row that all rules share, which has Rules.lastID and Rules.low.
func (w *Writer) writeShared() {
	last, c, stateKey := int64(w.Rules.lastID), encoder(8), ruleKey(0)
	c.ints(&last)
	if w.Rules.low { // the flag is omitted when false, so that the row is the same as in cluster version 3
		c.flags(&w.Rules.low)
	}
	w.write(stateKey, c.seal(stateKey))
}

// changed adds a new or changed rule to the digest, and has its row written with the current command.
func (w *Writer) changed(r *Rule) {
	w.rulesChanged = true
	w.digest(effectRule, []byte(r.Prefix), int64(r.id), packBits(r.Bucket, r.Purging), r.Policy.Versions, r.ReplacedForMillis, r.MaxAgeMillis,
		r.DeletedForMillis, r.ExpiredForMillis, r.Since.Revision, r.Since.Time, r.Forgotten.Revision)
}

// packBits returns a number with one bit for each flag, the first flag in the lowest bit. For one flag, that is 0 or
// 1.
func packBits(flags ...bool) (n int64) {
	for i, set := range flags {
		if set {
			n |= 1 << i
		}
	}
	return n
}

// admit refuses a new rule if there would be too many rules, or too many that cover one key. Buckets have limits of
// their own.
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
