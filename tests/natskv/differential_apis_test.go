package natskv

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// keyValueAPI is what the two KeyValue APIs of nats.go have in common.
type keyValueAPI interface {
	get(key string, revision uint64) (*kvEntry, error)
	put(key string, value []byte) (uint64, error)
	create(key string, value []byte) (uint64, error)
	update(key string, value []byte, revision uint64) (uint64, error)
	remove(key string, purge bool, revision uint64) error
	history(key string) ([]*kvEntry, error)
	keys() ([]string, error)
	watch(o watchOptions) (*kvWatcher, error)
	purgeDeletes(olderThan time.Duration) error
	status() (string, error)
}

type kvEntry struct {
	key, value, operation string
	revision, delta       uint64
	created               time.Time
}

type watchOptions struct {
	filters                                       []string
	history, updatesOnly, ignoreDeletes, metaOnly bool
	resume                                        uint64 // only in the current API
}

// kvWatcher returns nil after the initial values.
type kvWatcher struct {
	next func() (*kvEntry, error)
	stop func() error
}

type anyEntry[Op fmt.Stringer] interface {
	Key() string
	Value() []byte
	Revision() uint64
	Delta() uint64
	Created() time.Time
	Operation() Op
}

func kvEntryOf[Op fmt.Stringer, E anyEntry[Op]](e E, err error) (*kvEntry, error) {
	if err != nil || any(e) == nil {
		return nil, err
	}
	return &kvEntry{e.Key(), string(e.Value()), e.Operation().String(), e.Revision(), e.Delta(), e.Created()}, nil
}

func kvEntriesOf[Op fmt.Stringer, E anyEntry[Op]](list []E, err error) (entries []*kvEntry, _ error) {
	for _, e := range list {
		entries = append(entries, must.OrPanic(kvEntryOf(e, nil)))
	}
	return entries, err
}

func kvWatcherOf[Op fmt.Stringer, E anyEntry[Op]](ctx context.Context, updates <-chan E, stop func() error) *kvWatcher {
	return &kvWatcher{stop: stop, next: func() (*kvEntry, error) {
		select {
		case e, open := <-updates:
			if !open {
				return nil, nats.ErrBadSubscription
			}
			return kvEntryOf(e, nil)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}
}

// selected returns the options whose flags are set.
func selected[T any](flags []bool, options ...T) (some []T) {
	for i, set := range flags {
		if set {
			some = append(some, options[i])
		}
	}
	return some
}

// currentAPI is that of package jetstream.
type currentAPI struct {
	ctx context.Context
	kv  jetstream.KeyValue
}

func (a currentAPI) get(key string, revision uint64) (*kvEntry, error) {
	return kvEntryOf(a.kv.GetRevision(a.ctx, key, revision))
}
func (a currentAPI) put(key string, value []byte) (uint64, error) { return a.kv.Put(a.ctx, key, value) }
func (a currentAPI) keys() ([]string, error)                      { return a.kv.Keys(a.ctx) }

func (a currentAPI) create(key string, value []byte) (uint64, error) {
	return a.kv.Create(a.ctx, key, value)
}

func (a currentAPI) update(key string, value []byte, revision uint64) (uint64, error) {
	return a.kv.Update(a.ctx, key, value, revision)
}

func (a currentAPI) remove(key string, purge bool, revision uint64) error {
	if purge {
		return a.kv.Purge(a.ctx, key, jetstream.LastRevision(revision))
	}
	return a.kv.Delete(a.ctx, key, jetstream.LastRevision(revision))
}

func (a currentAPI) history(key string) ([]*kvEntry, error) {
	return kvEntriesOf(a.kv.History(a.ctx, key))
}

func (a currentAPI) watch(o watchOptions) (*kvWatcher, error) {
	w, err := a.kv.WatchFiltered(a.ctx, slices.Clone(o.filters), selected([]bool{o.history, o.updatesOnly, o.ignoreDeletes, o.metaOnly, o.resume > 0},
		jetstream.IncludeHistory(), jetstream.UpdatesOnly(), jetstream.IgnoreDeletes(), jetstream.MetaOnly(), jetstream.ResumeFromRevision(o.resume))...)
	if err != nil {
		return nil, err
	}
	return kvWatcherOf(a.ctx, w.Updates(), w.Stop), nil
}

func (a currentAPI) purgeDeletes(olderThan time.Duration) error {
	return a.kv.PurgeDeletes(a.ctx, jetstream.DeleteMarkersOlderThan(olderThan))
}

func (a currentAPI) status() (string, error) {
	s, err := a.kv.Status(a.ctx)
	if err != nil {
		return "", err
	}
	config, info := s.Config(), s.(*jetstream.KeyValueBucketStatus).StreamInfo()
	config.Metadata = map[string]string{"owner": config.Metadata["owner"]} // JetStream adds its version
	return fmt.Sprintf("%d values of %d keys in %s %+v", s.Values(), info.State.NumSubjects, s.BackingStore(), config), nil
}

// legacyAPI is that of package nats.
type legacyAPI struct {
	ctx context.Context
	kv  nats.KeyValue
}

func (a legacyAPI) get(key string, revision uint64) (*kvEntry, error) {
	return kvEntryOf(a.kv.GetRevision(key, revision))
}
func (a legacyAPI) put(key string, value []byte) (uint64, error)    { return a.kv.Put(key, value) }
func (a legacyAPI) create(key string, value []byte) (uint64, error) { return a.kv.Create(key, value) }
func (a legacyAPI) history(key string) ([]*kvEntry, error)          { return kvEntriesOf(a.kv.History(key)) }
func (a legacyAPI) keys() ([]string, error)                         { return a.kv.Keys() }

func (a legacyAPI) update(key string, value []byte, revision uint64) (uint64, error) {
	return a.kv.Update(key, value, revision)
}

func (a legacyAPI) remove(key string, purge bool, revision uint64) error {
	if purge {
		return a.kv.Purge(key, nats.LastRevision(revision))
	}
	return a.kv.Delete(key, nats.LastRevision(revision))
}

func (a legacyAPI) watch(o watchOptions) (*kvWatcher, error) {
	w, err := a.kv.WatchFiltered(slices.Clone(o.filters), selected([]bool{o.history, o.updatesOnly, o.ignoreDeletes, o.metaOnly},
		nats.IncludeHistory(), nats.UpdatesOnly(), nats.IgnoreDeletes(), nats.MetaOnly())...)
	if err != nil {
		return nil, err
	}
	return kvWatcherOf(a.ctx, w.Updates(), w.Stop), nil
}

func (a legacyAPI) purgeDeletes(olderThan time.Duration) error {
	return a.kv.PurgeDeletes(nats.DeleteMarkersOlderThan(olderThan))
}

func (a legacyAPI) status() (string, error) {
	s, err := a.kv.Status()
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%d values in %s %+v", s.Values(), s.BackingStore(), s.Config()), nil
}
