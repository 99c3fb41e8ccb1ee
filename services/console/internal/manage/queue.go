package manage

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// lockView is a lock or an election. Both are a queue of keys below a name, and each key is named after the lease to which it is
// attached. The key that was created first is the holder. A semaphore has as many holders as its limit.
type lockView struct {
	Name  string
	Queue []contender
	More  bool // more contenders were found than Queue has
	// Incomplete says that not all keys below the name were searched, so an earlier contender may be missing from Queue.
	Incomplete bool

	known []string // the keys of the contenders that were found through their leases
}

type contender struct {
	client.KeyValue
	Lasting client.Lease
	Shown   display.Preview
	Holds   bool
}

// parentOf returns a key without its last segment. For a lock's key, that is the name of the lock.
func parentOf(key string) string { return key[:max(strings.LastIndexByte(key, '/'), 0)] }

// knownLocks returns the locks for which the keys of the leases contend, sorted by name. Their queues are not read yet.
func knownLocks(leases []client.Lease) (locks []lockView) {
	keys := map[string][]string{}
	for _, l := range leases {
		for _, key := range l.Keys {
			if name, ok := lockkey.Name(key, l.ID); ok {
				keys[name] = append(keys[name], key)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		locks = append(locks, lockView{Name: name, known: keys[name]})
	}
	return locks
}

func (l *lockView) contends(key string, lease int64) bool {
	name, ok := lockkey.Name(key, lease)
	return ok && name == l.Name
}

// search adds the first contenders among the keys below the name to l.known. It is needed unless all leases were read.
func (l *lockView) search(v *page.Visit) error {
	var found []*kvpb.KeyValue
	scan := page.NewScan(false)
	err := scan.Run(v, []keyspace.Range{keyspace.Prefix([]byte(l.Name + "/"))}, "", func(kv *kvpb.KeyValue) bool {
		if l.contends(string(kv.GetKey()), kv.GetLease()) {
			found = append(found, kv)
		}
		return true
	})
	l.Incomplete = scan.Next != "" || err != nil
	slices.SortStableFunc(found, func(a, b *kvpb.KeyValue) int { return cmp.Compare(a.GetCreateRevision(), b.GetCreateRevision()) })
	for _, kv := range found[:min(len(found), page.EntriesMax+1)] {
		l.known = append(l.known, string(kv.GetKey()))
	}
	return page.UnlessDenied(err)
}

// read reads the known contenders, and puts them in the order of the queue.
func (l *lockView) read(v *page.Visit, leases map[int64]client.Lease) error {
	keys := slices.Compact(slices.Sorted(slices.Values(l.known)))
	kvs := make([]client.KeyValue, len(keys))
	err := page.Each(len(keys), func(i int) (err error) {
		if kvs[i], err = v.Get(v.Ctx, keys[i]); errors.Is(err, client.ErrNotFound) { // it has left the queue meanwhile
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	kvs = slices.DeleteFunc(kvs, func(kv client.KeyValue) bool { return !l.contends(kv.Key, kv.Lease) })
	slices.SortStableFunc(kvs, func(a, b client.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
	l.More = len(kvs) > page.EntriesMax
	for i, kv := range kvs[:min(len(kvs), page.EntriesMax)] {
		l.Queue = append(l.Queue, contender{kv, leases[kv.Lease], display.PreviewOf(kv.Value), i < lockkey.SemaphoreLimit(l.Name, kv.Value)})
	}
	return nil
}

// lockOf reads the lock for which a key contends.
func lockOf(v *page.Visit, key string) (*lockView, error) {
	l := &lockView{Name: parentOf(key), known: []string{key}}
	if err := l.search(v); err != nil {
		return nil, err
	}
	if l.Incomplete {
		var all locksView
		err := all.listLeases(v)
		if page.UnlessDenied(err) != nil {
			return nil, err
		}
		l.Incomplete = err != nil || all.More
		for _, other := range knownLocks(all.Leases) {
			if other.Name == l.Name {
				l.known = append(l.known, other.known...)
			}
		}
	}
	return l, l.read(v, nil)
}
