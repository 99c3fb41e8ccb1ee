package query

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// pageFoldersMax bounds the folders of a page, because each one takes a seek in the store.
const pageFoldersMax = 1000

// CheckFolders returns an error if an otherwise valid range request cannot be answered as a listing of folders.
func CheckFolders(r *kvpb.RangeRequest) error {
	if r.CountOnly || r.SortTarget != kvpb.RangeRequest_KEY || r.SortOrder == kvpb.RangeRequest_DESCEND {
		return api.Errorf(api.KindBadRequest, "folders are listed in the order of their names, and not counted: omit order, sort_by and count_only")
	}
	prefix := r.Key[:min(len(r.Key), len(r.RangeEnd))]
	if !bytes.Equal(keyspace.PrefixEnd(prefix), r.RangeEnd) && !keyspace.Unbounded(r.RangeEnd) && !keyspace.Empty(r.Key, r.RangeEnd) {
		return api.Errorf(api.KindBadRequest, `folders needs the range of a prefix: add "prefix":true to the key`)
	}
	return nil
}

// oneLevel fills the page with the keys directly below a prefix, and with one entry for each folder below the prefix. A folder is
// listed only if its name is in the requested range. This lets a client continue after a folder as it does after a key, and
// ensures that permission to read the range covers the whole folder.
func (p *Page) oneLevel() error {
	// The prefix's length is taken from the range's end, because on later pages the range's start is no longer the prefix. The
	// end has the same length as the prefix, apart from final 0xff bytes. Without a prefix, the end has one byte, so a key's
	// leading slash does not end a folder.
	prefixBytes := len(p.r.RangeEnd)
	from, folders := p.r.Key, 0
	return p.src.Scan(p.r.Key, p.r.RangeEnd, false, func(i *stored.Item) (bool, error) {
		slash := bytes.IndexByte(i.Key[prefixBytes:], '/')
		if slash < 0 {
			_, err := p.add(i)
			p.Resp.Count = 0
			return !p.Resp.More, err
		}
		name := bytes.Clone(i.Key[:prefixBytes+slash+1])
		behind := keyspace.PrefixEnd(name)
		livekeys.Skip(i.It, stored.AppendUserKey(nil, behind))
		if bytes.Compare(name, from) < 0 {
			return true, nil
		}
		size, n := len(name)+feature.KeyOverheadBytes, int64(len(p.Resp.Kvs))
		if n > 0 && (n == p.limit || folders == pageFoldersMax || p.bytes+size > p.bytesMax) {
			p.Resp.More = true
			return false, nil
		}
		p.Resp.Kvs = append(p.Resp.Kvs, &kvpb.KeyValue{Key: name, Folder: true})
		p.bytes += size
		from, folders = behind, folders+1
		if err := p.src.Spend(size); err != nil {
			return false, err
		}
		return true, p.src.Spend(0) // check the budget now, because a seek costs as much as the keys between two regular checks
	})
}
