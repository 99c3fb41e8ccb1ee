package query

import (
	"bytes"
	"math"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// This file adds up the sizes of the keys under a prefix, by folder. libs/api/QUOTAS.md specifies the result.
//
// Nothing is counted in advance. A page scans the versions of its keys in key order, without their values, and
// ends at a limit, if necessary within the history of one key. The versions of a key come newest first:
//
//	TS 90  put      live, because it is the newest
//	TS 70  delete   takes nothing
//	TS 60  put      history
//	TS 40  put      history: a read at the compacted revision, at TS 50, returns it
//	TS 30  put      not counted: it only waits for the store to discard it

// SizesLimits bound the work and the reply of a page. All are at least 1.
type SizesLimits struct {
	Versions     int // the number of versions visited
	ValueBytes   int // the size of those versions' values, because the store may have to load them
	RetainedRows int // the number of retained rows read; the rows of one key are never split
	ReplyBytes   int // the size of the reply: the names, plus sizesEntryBytes for each
}

// sizesEntryBytes is about the size of an entry without its name.
const sizesEntryBytes = 64

// CheckSizes refuses an invalid request with an *api.Error.
func CheckSizes(r *kvpb.SizesRequest) error {
	switch {
	case len(r.GetPrefix()) > api.MaxKeyBytes || len(r.GetFrom()) > api.MaxKeyBytes+1:
		return api.Errorf(api.KindBadKey, "prefix or from has more than %d bytes", api.MaxKeyBytes)
	case r.GetDepth() < 0 || r.GetFromVersion() < 0:
		return api.Errorf(api.KindBadRequest, "depth and from_version must not be negative")
	case len(r.GetFrom()) > 0 && !bytes.HasPrefix(r.From, r.Prefix):
		return api.Errorf(api.KindBadRequest, "from must begin with the prefix")
	case len(r.GetFrom()) == 0 && r.GetFromVersion() != 0:
		return api.Errorf(api.KindBadRequest, "from_version needs from")
	}
	return nil
}

// SizesState is what a page reads.
type SizesState struct {
	Versions    store.VersionScanner
	CompactedTS store.TS // the TS of the compacted revision
	Retained    *retention.Reader
	Spend       func(bytes int) error // charges bytes to the read's budget: see stored.Reader.Budget
}

// sizesPage is a response that is being built.
type sizesPage struct {
	SizesState
	request  *kvpb.SizesRequest
	left     SizesLimits
	retained []retention.Size // the retained sizes that are not added yet, sorted by key
	resp     *kvpb.SizesResponse
}

// Page answers a request that CheckSizes accepts.
func (s SizesState) Page(r *kvpb.SizesRequest, limits SizesLimits) (*kvpb.SizesResponse, error) {
	keys := keyspace.Prefix(r.Prefix)
	if len(r.From) > 0 {
		keys.Lower = r.From
	}
	p := &sizesPage{SizesState: s, request: r, left: limits, resp: &kvpb.SizesResponse{}}
	unseen := keys
	if r.FromVersion != 0 { // the page continues within a key, whose retained versions an earlier page has counted
		unseen.Lower = append(slices.Clip(keys.Lower), 0)
	}
	var err error
	if p.retained, p.resp.Next, err = s.Retained.Sizes(unseen, limits.RetainedRows); err != nil {
		return nil, err
	}
	if p.resp.Next != nil {
		keys.Upper = p.resp.Next
	}
	if err := p.scan(keys); err != nil {
		return nil, err
	}
	return p.resp, s.Spend(limits.ReplyBytes - p.left.ReplyBytes)
}

// scan adds the versions of a range. If a limit ends it early, it sets where the next page begins.
func (p *sizesPage) scan(keys keyspace.Range) error {
	lower, upper := stored.AppendUserKey(nil, keys.Lower), []byte{stored.PrefixKey + 1}
	if keys.Upper != nil {
		upper = stored.AppendUserKey(nil, keys.Upper)
	}
	var key []byte     // the key of the previous version
	var compacted bool // the remaining versions of key are not counted
	from := store.TS(math.MaxUint64)
	if p.request.FromVersion != 0 {
		key, from = bytes.Clone(keys.Lower), store.TS(p.request.FromVersion)
	}
	it := p.Versions.ScanVersions(lower, upper, from)
	defer it.Close()
	for it.Next() {
		ts, deleted := it.Version()
		newest := !bytes.Equal(it.Key()[1:], key)
		if newest {
			key, compacted = append(key[:0], it.Key()[1:]...), false
			if !p.addRetained(key) || !p.begin(key) {
				return nil
			}
		} else if p.scanned() {
			p.resp.Next, p.resp.NextVersion = key, int64(ts)
			if compacted {
				p.resp.Next, p.resp.NextVersion = append(key, 0), 0
			}
			return nil
		}
		if !compacted && !deleted {
			if err := p.add(&stored.Item{Key: key, It: it}, newest); err != nil {
				return err
			}
		}
		compacted = ts <= p.CompactedTS
		if p.left.Versions--; p.left.Versions%stored.BudgetEvery == 0 {
			if err := p.Spend(0); err != nil {
				return err
			}
		}
	}
	p.addRetained(nil)
	return it.Err()
}

func (p *sizesPage) scanned() bool { return p.left.Versions <= 0 || p.left.ValueBytes <= 0 }

// begin starts a key, and adds the size of its retained versions. If the page is full, it returns false, and the next page begins
// with that key.
func (p *sizesPage) begin(key []byte) bool {
	if p.scanned() || p.left.ReplyBytes <= 0 {
		p.resp.Next = key
		return false
	}
	for len(p.retained) > 0 && bytes.Equal(p.retained[0].Key, key) {
		p.entry(key).RetainedBytes += p.retained[0].Bytes
		p.retained = p.retained[1:]
	}
	return true
}

// addRetained adds the keys that have only retained versions and sort before the key before. If before is nil, it adds all
// remaining such keys. It returns false if the page is full.
func (p *sizesPage) addRetained(before []byte) bool {
	for len(p.retained) > 0 && (before == nil || bytes.Compare(p.retained[0].Key, before) < 0) {
		if !p.begin(p.retained[0].Key) {
			return false
		}
	}
	return true
}

func (p *sizesPage) add(version *stored.Item, live bool) error {
	rec, err := version.Head()
	if err != nil {
		return err
	}
	p.left.ValueBytes -= int(rec.Size)
	e, size := p.entry(version.Key), int64(len(version.Key))+int64(rec.Size)
	if live {
		e.Keys++
		e.LiveBytes += size
	} else {
		e.HistoryBytes += size
	}
	return nil
}

// entry returns the entry of the response to which a key's sizes are added. Keys must come in order.
func (p *sizesPage) entry(key []byte) *kvpb.Size {
	name, folder := sizesEntryName(key, len(p.request.Prefix), p.request.Depth)
	if n := len(p.resp.Sizes); n > 0 && bytes.Equal(p.resp.Sizes[n-1].Name, name) {
		return p.resp.Sizes[n-1]
	}
	e := &kvpb.Size{Name: bytes.Clone(name), Folder: folder}
	p.resp.Sizes = append(p.resp.Sizes, e)
	p.left.ReplyBytes -= len(name) + sizesEntryBytes
	return e
}

// sizesEntryName returns the key's folder that is depth levels below the prefix, or the key itself if it is not that deep. A slash
// at the very start of a key does not end a folder.
func sizesEntryName(key []byte, prefixBytes int, depth int64) (name []byte, folder bool) {
	end := prefixBytes
	for range depth {
		end = max(end, 1)
		i := bytes.IndexByte(key[end:], '/')
		if i < 0 {
			return key, false
		}
		end += i + 1
	}
	return key[:end], true
}
