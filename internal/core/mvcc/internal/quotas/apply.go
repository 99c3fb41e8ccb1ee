package quotas

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Store is what an Applier needs of the state machine.
type Store interface {
	feature.Store
	// Read reads records as of the current command.
	Read() feature.State
	// ReadEntry opens the state as of the end of an entry, or as of before the batch if that is earlier.
	ReadEntry(index uint64) (store.View, error)
	// Sizes returns the key of a change of the current command, and the sizes of the key's value before and after the change. A
	// size is -1 if the key does not exist.
	Sizes(sub int) (key []byte, before, after int64)
	// Lease returns the lease that a change of the current command attaches its key to, 0 for none.
	Lease(sub int) int64
	// Deferred calls fn for each key of the current command's deferred deletes, until fn fails. Those keys are not among the
	// command's changes yet; an Observer gets them later.
	Deferred(fn func(key []byte, before int64) error) error
}

// Applier applies the commands that set quotas, keeps the quotas' usage up to date, and refuses commands that exceed a quota.
type Applier struct {
	store    Store
	rules    *retention.Applier
	stepKeys int // the number of keys that one counting step visits
	all      index
	shown    []*kvpb.Quota // the result of List; the slice is replaced, never changed

	demanded []*quota         // reused by Admit
	muts     []store.Mutation // the current command's rows
	dirty    []*quota         // the quotas whose counters the current log entry has changed
	ended    []ended          // the totals at the end of each log entry of the current batch
	reshaped bool             // the batch has created or removed a quota
}

// Open reads the quotas of a state. It also makes the retention rules report the versions that they add and remove.
func Open(view store.View, s Store, rules *retention.Applier, stepKeys int) (*Applier, error) {
	all, err := readLimits(view)
	if err != nil {
		return nil, err
	}
	for _, q := range all {
		if q.counters, err = q.readCounters(view); err != nil {
			return nil, err
		} else if q.id == 0 {
			return nil, fmt.Errorf("%w: the quota of %q has no counters", store.ErrCorrupt, q.prefix)
		}
	}
	all.link()
	a := &Applier{store: s, rules: rules, stepKeys: stepKeys, all: all, reshaped: true}
	rules.Account = a.addRetained
	a.EndBatch()
	return a, nil
}

// List returns the quotas as of the last batch. The caller must not change them.
func (a *Applier) List() []*kvpb.Quota { return a.shown }

// Apply implements feature.Applier.
func (a *Applier) Apply(c *command.Command) (proto.Message, error) {
	now := a.store.Command()
	if err := Require(now.Roster); err != nil && !now.Replayed {
		return nil, err
	}
	resp, r := &kvpb.QuotaResponse{Revision: now.Revision}, c.GetQuotaSet()
	if r == nil {
		return resp, a.step()
	}
	q, err := a.set(r.Prefix, false, amounts{r.MaxBytes, r.MaxKeys, r.MaxHistoryBytes})
	if err != nil {
		return nil, err
	}
	a.store.Journal(&command.Command{Op: &command.Command_QuotaSet{QuotaSet: r}})
	if q != nil {
		resp.Quotas = append(resp.Quotas, q.show())
	}
	return resp, nil
}

// Replay implements feature.Applier.
func (a *Applier) Replay(c *command.Command, _ *kvpb.BackupPage) (more bool, err error) {
	_, err = a.Apply(c)
	return false, err
}

// SetBucket sets the quota of a bucket. A maxBytes of 0 removes the bucket's quota.
func (a *Applier) SetBucket(name string, maxBytes int64) error {
	_, err := a.set([]byte(api.BucketPrefix(name)), true, amounts{bytes: maxBytes})
	return err
}

// set creates or changes a quota. If all limits are 0, it removes the quota and returns nil.
func (a *Applier) set(prefix []byte, bucket bool, limit amounts) (*quota, error) {
	ts, q := a.store.Command().TS, &quota{prefix: bytes.Clone(prefix), bucket: bucket}
	place, found := slices.BinarySearchFunc(a.all, q, compare)
	switch {
	case limit == amounts{} && !found:
		return nil, api.Errorf(api.KindNotFound, "the prefix %q has no quota of its own; that of a bucket changes with its max_bytes", prefix)
	case limit == amounts{}:
		a.remove(a.all[place], ts)
		return nil, nil
	case found:
		q = a.all[place]
	case !bucket && a.ofAdministrators() >= api.MaxQuotas:
		return nil, api.Errorf(api.KindTooLarge, "there are %d quotas already: remove one first", api.MaxQuotas)
	default:
		q.id, q.cursor = uint64(ts), q.prefix
		a.all, a.reshaped = slices.Insert(a.all, place, q), true
		a.all.link()
	}
	q.limit = limit
	a.muts = append(a.muts, q.limitsRow(ts))
	a.touch(q)
	return q, a.count(q)
}

func (a *Applier) ofAdministrators() (n int) {
	for _, q := range a.all {
		n += 1 - int(kindOf(q.bucket))
	}
	return n
}

func (a *Applier) remove(q *quota, ts store.TS) {
	for _, first := range [...]byte{prefixLimits, prefixCounters} {
		a.muts = append(a.muts, store.Mutation{Key: q.stateKey(first), TS: ts, Delete: true})
	}
	a.dirty = slices.DeleteFunc(a.dirty, func(other *quota) bool { return other == q })
	a.all, a.reshaped = slices.Delete(a.all, q.place, q.place+1), true
	a.all.link()
}

// step continues counting the keys that existed before a quota was created, for one quota. The quotas take turns, so that a quota
// with few keys does not wait for one with many.
func (a *Applier) step() error {
	counting := slices.DeleteFunc(slices.Clone(a.all), func(q *quota) bool { return !q.counting() })
	if len(counting) == 0 {
		return nil
	}
	return a.count(counting[a.store.Command().TS.Index()%uint64(len(counting))])
}

// count adds the next keys at a quota's cursor to its usage, and advances the cursor. The current command must not have changed
// any key.
func (a *Applier) count(q *quota) error {
	if !q.counting() {
		return nil
	}
	keys := keyspace.Range{Lower: q.cursor, Upper: keyspace.Prefix(q.prefix).Upper}
	var live []feature.Record
	var next []byte
	left := int64(a.stepKeys)
	err := a.store.Read().Scan(keys.Lower, keys.End(), func(v feature.Record) (bool, error) {
		if left <= 0 {
			next, keys.Upper = v.Key, v.Key
			return false, nil
		}
		live, left = append(live, v), left-1-v.Size/retention.InlineBytes // large values count extra, because a record is read with its value
		return true, nil
	})
	if err != nil {
		return err
	}
	kept, stop, err := a.rules.Writer().Usage(keys)
	if err != nil {
		return err
	}
	q.bytes, q.cursor = q.bytes+kept, next
	if stop != nil {
		q.cursor = stop
	}
	for _, v := range live {
		if q.counts(v.Key) {
			q.bytes, q.keys = q.bytes+int64(len(v.Key))+v.Size, q.keys+1
		}
	}
	a.touch(q)
	return nil
}
