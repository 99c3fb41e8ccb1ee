package stored

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// From cluster version 11 on, each purge leaves a mark, which hides the purged values in the history. These are its rows:
//
//	'x' | length 2 | folder | length 2 | name | revision 8 | TS 8    the mark: before | kvpb.BucketPurgeRequest with its keys
//	'X' | revision 8 | TS 8                                          the state key of the mark, for Trim
//	'y'                                                              Purges: due 8 | revision 8 | TS 8, for each group
//
// A folder is empty, or a prefix that ends in a slash. The mark of a single key is stored under the key's folder, with the rest of
// the key as the name. The mark of a range is stored without a name, under the longest folder that contains the range. So the marks
// that can cover a key are found with one scan for each of the key's folders, however many other marks there are.

// folderDepthMax bounds the slashes in a folder, and so the scans for one key.
const folderDepthMax = 8

// PurgeMark records one purge, or one step of it.
type PurgeMark struct {
	Key, End []byte   // a range, as in a request
	Filter   []byte   // a bucket's filter, which selects keys of the range; empty for all of them
	Before   int64    // the versions from this revision on are spared; 0 for none
	Revision int64    // the store's, after the purge
	TS       store.TS // of the purge; the versions that were current then are spared
}

// PurgeFolders returns the folders of a key, from the shortest to the longest.
func PurgeFolders(key []byte) [][]byte {
	folders := [][]byte{nil}
	for i, c := range key {
		if c == '/' && len(folders) <= folderDepthMax {
			folders = append(folders, key[:i+1])
		}
	}
	return folders
}

// PurgeFolderKey returns the common prefix of the state keys of all marks in a folder.
func PurgeFolderKey(folder []byte) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{PrefixPurge}, uint16(len(folder))), folder...)
}

// PurgeNameKey returns the common prefix of the state keys of the marks with one folder and name.
func PurgeNameKey(folder, name []byte) []byte {
	return append(binary.BigEndian.AppendUint16(PurgeFolderKey(folder), uint16(len(name))), name...)
}

func purgeKey(prefix []byte, revision int64, ts store.TS) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(slices.Clone(prefix), uint64(revision)), uint64(ts))
}

// Rows returns the two rows of a mark. Its range must not be empty.
func (m *PurgeMark) Rows() (mark, index store.Mutation, err error) {
	keys, folders := keyspace.Of(m.Key, m.End), PurgeFolders(m.Key)
	folder, name := folders[len(folders)-1], []byte(nil)
	if keys.Single() {
		name = m.Key[len(folder):]
	} else {
		for _, f := range folders {
			if len(f) == 0 || keyspace.Prefix(f).Covers(keys) {
				folder = f
			}
		}
	}
	tail, err := proto.MarshalOptions{Deterministic: true}.Marshal(&kvpb.BucketPurgeRequest{From: m.Key, To: m.End, Filter: m.Filter})
	key, indexKey := purgeKey(PurgeNameKey(folder, name), m.Revision, m.TS), purgeKey([]byte{PrefixPurgeIndex}, m.Revision, m.TS)
	return store.Mutation{Key: key, Value: AppendRow(nil, key, tail, uint64(m.Before)), TS: m.TS},
		store.Mutation{Key: indexKey, Value: AppendRow(nil, indexKey, key), TS: m.TS}, err
}

// ScanPurges calls fn with the marks under a PurgeNameKey, from the revision from to the last purge of a group, until fn returns false.
func ScanPurges(view store.View, prefix []byte, from int64, through PurgeGroup, fn func(*PurgeMark) (bool, error)) error {
	var before [1]uint64
	var tail []byte
	return ScanRows(view, purgeKey(prefix, from, 0), purgeKey(prefix, through.Revision, through.TS+1), before[:], &tail, func(key []byte) (bool, error) {
		var keys kvpb.BucketPurgeRequest
		at := key[len(prefix):]
		if len(at) != 16 || proto.Unmarshal(tail, &keys) != nil {
			return false, fmt.Errorf("%w: the mark of a purge, %q", store.ErrCorrupt, key)
		}
		return fn(&PurgeMark{
			Key: keys.From, End: keys.To, Filter: keys.Filter, Before: int64(before[0]),
			Revision: int64(binary.BigEndian.Uint64(at)), TS: store.TS(binary.BigEndian.Uint64(at[8:])),
		})
	})
}

// TrimPurges returns the deletions of up to limit marks of the revisions in [from, to), and the revision at which to continue.
func TrimPurges(view store.View, from, to int64, limit int, ts store.TS) (muts []store.Mutation, next int64, err error) {
	prefix, mark := []byte{PrefixPurgeIndex}, []byte(nil)
	next = to
	err = ScanRows(view, purgeKey(prefix, from, 0), purgeKey(prefix, to, 0), nil, &mark, func(key []byte) (bool, error) {
		if len(muts) == 2*limit {
			next = int64(binary.BigEndian.Uint64(key[1:]))
			return false, nil
		}
		muts = append(muts, Deletion(bytes.Clone(mark), ts), Deletion(bytes.Clone(key), ts))
		return true, nil
	})
	return muts, next, err
}

// PurgeGroup is a group of consecutive purges whose marks take effect together.
type PurgeGroup struct {
	Due      int64    // when they take effect, as Unix time in nanoseconds
	Revision int64    // of the last mark
	TS       store.TS // of the last mark
}

// Purges says which marks are in effect.
type Purges struct {
	Effective PurgeGroup   // the marks up to the end of this group
	Waiting   []PurgeGroup // the oldest first; replaced, never changed
}

var purgesKey = []byte{PrefixPurges}

// Row returns the row that stores p.
func (p *Purges) Row(ts store.TS) (store.Mutation, error) {
	tail, err := binary.Append(nil, binary.BigEndian, append([]PurgeGroup{p.Effective}, p.Waiting...))
	return store.Mutation{Key: purgesKey, Value: AppendRow(nil, purgesKey, tail), TS: ts}, err
}

// ReadPurges is the inverse of Purges.Row. The result is zero before the first mark.
func ReadPurges(view store.View) (Purges, error) {
	var tail []byte
	if found, err := GetRow(view, purgesKey, nil, &tail); err != nil || !found {
		return Purges{}, err
	}
	groups := make([]PurgeGroup, max(len(tail)/binary.Size(PurgeGroup{}), 1))
	if n, err := binary.Decode(tail, binary.BigEndian, groups); err != nil || n != len(tail) {
		return Purges{}, fmt.Errorf("%w: the row of the purges has %d bytes", store.ErrCorrupt, len(tail))
	}
	return Purges{Effective: groups[0], Waiting: groups[1:]}, nil
}
