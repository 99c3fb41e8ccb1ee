package buckets

import (
	"cmp"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/quotas"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Store is what an Applier needs of the state machine.
type Store interface {
	feature.Store
	feature.Rows
	// Read returns the current state.
	Read() feature.State
	// ModRevision returns the mod revision of a key, 0 if it does not exist.
	ModRevision(key []byte) (int64, error)
	// Put writes a key, and records ownTTLMillis as its Record.OwnTTLMillis. A key that the put creates is marked as owned by a
	// bucket.
	Put(r *kvpb.PutRequest, ownTTLMillis int64) error
	// Delete deletes a key. It creates a revision and an event even if the key does not exist.
	Delete(key []byte, purged bool) error
	// Scan calls fn with the live keys of [key, end) in order, until fn returns false. The arguments of fn are valid only during
	// that call.
	Scan(key, end []byte, fn func(key []byte, k Key) (bool, error)) error
	// PurgeRange purges all keys of [key, end), like Key.Purge. Key.Select must have been called for exactly these keys.
	PurgeRange(key, end []byte)
	// SetTTLs changes the times to live of keys. It changes neither the keys' revisions nor the times at which their timers
	// started.
	SetTTLs([]TTL) error
}

// Key is the current key of a scan.
type Key interface {
	Record() (Record, error)
	// Purge deletes the key, and marks the event as a purge.
	Purge() error
	// Select remembers the key for Store.PurgeRange, which then need not read it again. Record must have been called first.
	Select()
}

// Record is what buckets need to know of a live key.
type Record struct {
	Create, Mod, Lease, TTLMillis int64
	OwnTTLMillis                  int64 // the time to live that the key's last put asked for: 0, bucket.NoExpiry or a duration
	ValueBytes                    int
	Owned                         bool // the key was created through a bucket
}

// Applier applies the commands that create, write to, purge and delete buckets.
type Applier struct {
	// SetQuota is called when the max_bytes of a bucket changes.
	SetQuota func(name string, maxBytes int64) error
	// StepKeys is how many keys one step of a purge or deletion visits.
	StepKeys int

	store    Store
	rules    *retention.Applier
	buckets  Set
	removals Removals
	replayed *command.Command // the command that Replay was last called with
}

// Open reads the buckets of a state. It also sets rules.LoadOwner, so that a restore loads each bucket with its retention rule.
func Open(view store.View, s Store, rules *retention.Applier, stepKeys int) (*Applier, error) {
	all, err := readAll(view)
	a := &Applier{store: s, rules: rules, StepKeys: stepKeys, buckets: all}
	for name, b := range all {
		a.removals = a.removals.with(name, b, rules.Rules())
	}
	rules.LoadOwner = a.storeBucket
	return a, err
}

// Set returns the buckets.
func (a *Applier) Set() Set { return a.buckets }

// Removals returns the deletions and purges in progress.
func (a *Applier) Removals() Removals { return a.removals }

// Claims implements feature.Owner. A bucket can own a key only if the bucket exists. Otherwise the key stays an ordinary key: a
// bucket that is created later shows it, but does not own it.
func (a *Applier) Claims(key []byte) bool { return a.buckets.Find(string(api.BucketOf(key))) != nil }

func (a *Applier) version() uint32 { return a.store.Command().Roster.GetVersion() }

func (a *Applier) has(c capability.Capability) bool { return c.In(a.store.Command().Roster) }

// Apply implements feature.Applier.
func (a *Applier) Apply(c *command.Command) (proto.Message, error) {
	if err := capability.Buckets.Require(a.store.Command().Roster, "a bucket"); err != nil {
		return nil, err
	}
	switch r := c.BucketRequest().(type) {
	case *kvpb.BucketWriteRequest:
		return a.writeEntry(r)
	case *kvpb.BucketSetRequest:
		return a.setBucket(r, 0)
	case *kvpb.BucketPurgeRequest:
		return a.purgeBucket(r)
	}
	return a.deleteBucket(c.GetBucketDelete())
}

// setBucket creates or updates a bucket. If id is 0, a new bucket gets the command's TS as its id.
func (a *Applier) setBucket(r *kvpb.BucketSetRequest, id uint64) (*kvpb.BucketResponse, error) {
	now, journaled := a.store.Command(), &command.Command{Op: &command.Command_BucketSet{BucketSet: r}}
	if r.Settings.GetMaxBytes() > 0 {
		if err := quotas.Require(now.Roster); err != nil && !now.Replayed {
			return nil, err
		}
		journaled.Op = &command.Command_QuotaStep{QuotaStep: &command.QuotaStep{Bucket: r}}
	}
	next := &kvpb.Bucket{Name: r.Name, Settings: &kvpb.BucketSettings{}, Id: cmp.Or(id, uint64(now.TS)), CreatedNanos: now.Time}
	proto.Merge(next.Settings, r.Settings)
	next.Settings.History = max(next.Settings.History, 1)
	switch old := a.buckets[r.Name]; {
	case (old == nil || old.deleting()) && r.Update:
		return nil, errNoBucket(r.Name)
	case old.deleting():
		return nil, errRemoving(r.Name)
	case old == nil && len(a.buckets) >= api.MaxBuckets:
		return nil, api.Errorf(api.KindTooLarge, "there are %d buckets already: delete one first", len(a.buckets))
	case old == nil:
	case proto.Equal(old.Settings, next.Settings):
		return &kvpb.BucketResponse{Revision: now.Revision, Bucket: withoutCursors(old.Bucket)}, nil
	case !r.Update:
		return nil, api.Errorf(api.KindBucketExists, "the bucket %q exists with other settings", r.Name)
	default:
		if err := a.changeTTL(old, next.Settings.TtlMillis); err != nil {
			return nil, err
		}
		next.Id, next.CreatedNanos, next.PurgingFrom, next.Purge = old.Id, old.CreatedNanos, old.PurgingFrom, old.Purge
	}
	a.store.Journal(journaled)
	if err := a.rules.SetRule(api.BucketPrefix(r.Name), true, policy(next.Settings)); err != nil {
		return nil, err
	}
	return &kvpb.BucketResponse{Revision: now.Revision, Bucket: withoutCursors(next)}, a.storeBucket(next)
}

// storeBucket writes a bucket's row. The command must not fail afterwards.
func (a *Applier) storeBucket(next *kvpb.Bucket) error {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(next)
	if err != nil {
		return err
	}
	a.store.PutRow(rowKey(next.Name), encoded)
	a.digest(next.Name, encoded)
	old := a.buckets[next.Name]
	a.buckets = maps.Clone(a.buckets)
	a.buckets[next.Name] = newStored(next)
	a.removals = a.removals.with(next.Name, a.buckets[next.Name], a.rules.Rules())
	return a.changeQuota(next.Name, old, next.Settings.MaxBytes)
}

// changeQuota updates the quota of a bucket if its max_bytes has changed. old is nil for a new bucket.
func (a *Applier) changeQuota(name string, old *storedBucket, maxBytes int64) error {
	if (old == nil && maxBytes == 0) || (old != nil && old.Settings.MaxBytes == maxBytes) {
		return nil
	}
	return a.SetQuota(name, maxBytes)
}

// removeBucket deletes a bucket's row and its retention rule. The command must not fail afterwards.
func (a *Applier) removeBucket(old *storedBucket) error {
	a.store.DeleteRow(rowKey(old.Name))
	a.digest(old.Name, nil)
	a.buckets = maps.Clone(a.buckets)
	delete(a.buckets, old.Name)
	a.removals = a.removals.with(old.Name, nil, nil)
	return cmp.Or(a.changeQuota(old.Name, old, 0), a.rules.SetRule(old.prefix, true, retention.Policy{}))
}

// digest adds a bucket's row to the state's digest. The row is empty if the bucket was deleted:
//
//	'B' | length 4 | name | length 4 | kvpb.Bucket
func (a *Applier) digest(name string, encoded []byte) {
	a.store.Digest(feature.AppendEffect(nil, 'B', []byte(name), encoded))
}
