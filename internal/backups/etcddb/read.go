package etcddb

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// pageBytes is the approximate size of a backup page.
const pageBytes = 1 << 20

// These are the first bytes of the keys that are passed to the sorter. They make all leases sort before all key-value pairs.
const (
	sortLease byte = iota
	sortKey
)

// Report is called for data that the conversion omits or changes, with a description, a count and an example. It may be called
// many times with the same description.
type Report func(what string, count int64, example []byte)

// Read reads the database at path, and calls add with each page of a backup of its newest revision. The last page has
// the count of keys. Sorting may need as much space in the directory dir as the database takes. The file may be gzipped, in which
// case the unpacked copy needs that much space again. report may be nil.
func Read(path, dir string, add func(*kvpb.BackupPage) error, report Report) error {
	if report == nil {
		report = func(string, int64, []byte) {}
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	path, remove, err := unpack(path, dir)
	defer remove()
	if err != nil {
		return err
	}
	s := newSorter(dir)
	defer s.close()
	r := reader{add: add, report: report, head: &kvpb.BackupPage{TimeMillis: info.ModTime().UnixMilli()}}
	first := proto.CloneOf(r.head)
	err = view(path, func(tx *bbolt.Tx) error {
		if err := r.revisions(tx); err != nil {
			return err
		}
		first.LastChange = lastChange(tx, r.head.Revision)
		var err error
		if first.Auth, err = readAuth(tx); err != nil {
			return err
		}
		return r.sortAll(tx, s)
	})
	if err != nil {
		return err
	}
	first.Revision, first.Term = r.head.Revision, r.head.Term
	r.page = first
	if err := s.each(r.record); err != nil {
		return err
	}
	if r.versions > r.count {
		report("earlier versions and deletes that were omitted", r.versions-r.count, r.changed)
	}
	r.page.Count = r.count
	return add(r.page)
}

// reader builds the pages of a backup from the sorted leases and keys of an etcd database.
type reader struct {
	add    func(*kvpb.BackupPage) error
	head   *kvpb.BackupPage // the fields that all pages have in common
	page   *kvpb.BackupPage
	bytes  int
	count  int64
	leases []uint64 // the ids of the leases, sorted

	report   Report
	versions int64  // the number of versions of all keys
	changed  []byte // the most recently overwritten or deleted key, as an example for report
}

// revisions reads the database's newest revision and its Raft term. The newest revision may have been a deletion that a
// compaction has removed, so the compaction's revision counts too.
func (r *reader) revisions(tx *bbolt.Tx) error {
	meta := tx.Bucket(bucketMeta)
	last, _ := tx.Bucket(bucketKey).Cursor().Last()
	r.head.Revision = 1 // the revision of an empty store
	for _, k := range [][]byte{last, meta.Get(metaCompactBegun), meta.Get(metaCompactEnded)} {
		if k == nil {
			continue
		}
		revision, _, ok := parseRevision(k)
		if !ok {
			return ErrDamaged
		}
		r.head.Revision = max(r.head.Revision, revision)
	}
	if term := meta.Get(metaTerm); len(term) == 8 {
		r.head.Term = binary.BigEndian.Uint64(term)
	}
	return nil
}

// lastChange describes the events of the newest revision; nil if a compaction has removed them.
func lastChange(tx *bbolt.Tx, revision int64) (last *kvpb.BackupRevision) {
	c := tx.Bucket(bucketKey).Cursor()
	for k, v := c.Seek(revisionKey(revision, 0)); k != nil; k, v = c.Next() {
		_, deleted, ok := parseRevision(k)
		_, name, _ := field(v, 1)
		// The revision comes from --bump-revision, or from an export that did not know its events.
		if !ok || len(name) == 0 {
			return nil
		}
		last = cmp.Or(last, &kvpb.BackupRevision{})
		last.Events++
		if deleted {
			last.Deletes = append(last.Deletes, &kvpb.Event{
				Type: kvpb.Event_DELETE, Sub: subOf(k), Kv: &kvpb.KeyValue{Key: slices.Clone(name), ModRevision: revision},
			})
		}
	}
	return last
}

// subOf returns the sub-revision in a valid revision key.
func subOf(k []byte) int64 { return int64(binary.BigEndian.Uint64(k[revisionBytes-8:])) }

// sortAll adds the leases and all versions of all keys to the sorter. It adds the newest versions first, so the sorter keeps only
// the newest version of each key. A version's record begins with its sub-revision.
func (r *reader) sortAll(tx *bbolt.Tx, s *sorter) error {
	if leases := tx.Bucket(bucketLease); leases != nil {
		err := leases.ForEach(func(k, v []byte) error {
			if len(k) != 8 {
				return ErrDamaged
			}
			return s.add(append([]byte{sortLease}, k...), v)
		})
		if err != nil {
			return err
		}
	}
	key, record := []byte{sortKey}, []byte(nil)
	c := tx.Bucket(bucketKey).Cursor()
	for k, v := c.Last(); k != nil; k, v = c.Prev() {
		_, deleted, ok := parseRevision(k)
		_, name, sound := field(v, 1)
		if !ok || !sound {
			return ErrDamaged
		}
		if len(name) > 0 {
			r.versions++
			if version, _, _ := field(v, 4); r.changed == nil && (deleted || version > 1) {
				r.changed = slices.Clone(name)
			}
		}
		record = binary.BigEndian.AppendUint64(record[:0], uint64(subOf(k)))
		if !deleted {
			record = append(record, v...)
		}
		if err := s.add(append(key[:1], name...), record); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) record(k, v []byte) error {
	if k[0] == sortLease {
		return r.lease(binary.BigEndian.Uint64(k[1:]), v)
	}
	sub, v := int64(binary.BigEndian.Uint64(v)), v[8:]
	if len(v) == 0 {
		return nil // a deleted key, or the marker that `etcdutl snapshot restore --bump-revision` leaves
	}
	var kv mvccpb.KeyValue
	if proto.Unmarshal(v, &kv) != nil {
		return ErrDamaged
	}
	switch {
	case len(kv.Key) > api.MaxKeyBytes:
		return fmt.Errorf("the key %.100q… has %d bytes: Kvorum's limit is %d", kv.Key, len(kv.Key), api.MaxKeyBytes)
	case len(kv.Key)+len(kv.Value) > api.RequestBytesCeiling:
		return fmt.Errorf("the key %q and its value have %d bytes: Kvorum's limit is %d", kv.Key, len(kv.Key)+len(kv.Value), api.RequestBytesCeiling)
	}
	// A key can refer to a lease that no longer exists. etcd keeps such a key, so import it without a lease.
	if _, found := slices.BinarySearch(r.leases, uint64(kv.Lease)); !found && kv.Lease != 0 {
		r.report("keys whose lease has ended, and that now have none", 1, kv.Key)
		kv.Lease = 0
	}
	if len(kv.Key)+len(kv.Value) > api.MaxRequestBytes {
		r.report("values that can be written again only with a higher --max-request-bytes", 1, kv.Key)
	}
	r.count++
	r.page.Subs = append(r.page.Subs, sub)
	r.page.Kvs = append(r.page.Kvs, &kvpb.KeyValue{
		Key: kv.Key, Value: kv.Value, Lease: kv.Lease,
		CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version,
	})
	return r.grown(len(v))
}

func (r *reader) lease(id uint64, v []byte) error {
	seconds, _, ok := field(v, leaseSeconds)
	if !ok {
		return ErrDamaged
	}
	millis := int64(min(max(seconds, 1), math.MaxInt64/1000)) * 1000
	if millis > api.MaxLeaseMillis {
		r.report("leases whose TTL was cut to the longest possible", 1, fmt.Appendf(nil, "%016x", id))
	}
	r.leases = append(r.leases, id)
	r.page.Leases = append(r.page.Leases, &kvpb.BackupLease{Id: int64(id), TtlMillis: min(millis, api.MaxLeaseMillis)})
	return r.grown(len(v))
}

// grown counts n more bytes in the current page, and passes the page to add if it is full.
func (r *reader) grown(n int) error {
	r.bytes += n
	if r.bytes < pageBytes {
		return nil
	}
	full := r.page
	r.page, r.bytes = proto.CloneOf(r.head), 0
	return r.add(full)
}
