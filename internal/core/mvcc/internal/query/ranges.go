// Package query evaluates the reading parts of requests on a pending.Source: pages of ranges, the comparisons of
// transactions, and the order in which the operations of a transaction run. Reads of a published state and commands
// of the log use the same code, so they give the same answers.
//
// It also finds the transactions that write a key twice (conflict.go), and adds up the sizes of folders (sizes.go).
package query

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Page gathers the answer of one range.
type Page struct {
	src      *pending.Source
	r        *kvpb.RangeRequest
	Resp     *kvpb.RangeResponse
	limit    int64 // 0 means no limit
	bytesMax int
	bytes    int
	cut      bool // at least one key was left out because of bytesMax
	filtered bool
	values   bool
	shares   bool   // values that never change are not copied: the page is not kept
	unread   int    // how many more keys are counted one by one
	last     []byte // the key after which the others were left to be counted together
	memory   arena
}

// PageOf answers a range request from a source. The request must be valid, and the caller sets the response's revision. logged
// means that the range is part of a command in the log. segmentKeys is the size of a full segment, which decides how many keys
// after the page are counted one by one.
func PageOf(src *pending.Source, r *kvpb.RangeRequest, segmentKeys, bytesMax int, logged bool) (*Page, error) {
	p := &Page{
		src: src, r: r, Resp: &kvpb.RangeResponse{}, limit: r.Limit, bytesMax: bytesMax,
		filtered: r.MinModRevision|r.MaxModRevision|r.MinCreateRevision|r.MaxCreateRevision != 0,
		values:   !r.KeysOnly, unread: max(1, segmentKeys/8),
	}
	if len(r.RangeEnd) == 0 {
		rec, found, err := src.Get(r.Key)
		if err == nil && found {
			_, err = p.add(&stored.Item{Key: r.Key, Rec: rec})
		}
		return p, err
	}
	if r.SortTarget != kvpb.RangeRequest_KEY && !r.CountOnly {
		return p, p.sorted(logged)
	}
	p.shares = !logged
	if r.Folders {
		return p, p.oneLevel()
	}
	descend := r.SortOrder == kvpb.RangeRequest_DESCEND
	if err := src.Scan(r.Key, r.RangeEnd, descend, p.add); err != nil {
		return p, err
	}
	return p, p.countRest(descend)
}

// countRest counts the keys that the scan has left out.
func (p *Page) countRest(descend bool) error {
	key, end := p.r.Key, p.r.RangeEnd
	switch {
	case p.last == nil || (descend && keyspace.Unbounded(p.last)): // no key sorts before "\x00", which as an end would mean unbounded
		return nil
	case descend:
		end = p.last
	default:
		key = append(p.last, 0)
	}
	n, err := p.src.CountRest(key, end)
	p.Resp.Count += n
	return err
}

// add counts a key, and adds it to the page if it passes the filters and fits. Once the page is known to be incomplete, add only
// counts keys and reads no records. After a few such keys it ends the scan, and countRest counts the remainder.
func (p *Page) add(i *stored.Item) (bool, error) {
	p.Resp.Count++
	if p.r.CountOnly || p.Resp.More {
		if p.unread--; p.unread == 0 {
			p.last = bytes.Clone(i.Key)
		}
		return p.unread > 0, nil
	}
	full := p.limit > 0 && int64(len(p.Resp.Kvs)) >= p.limit
	if full && !p.filtered {
		p.Resp.More = true
		return true, nil
	}
	rec, err := i.HeadOr(p.values)
	if err != nil {
		return false, err
	}
	if p.filtered && !passes(p.r, rec) {
		return true, nil
	}
	if full {
		p.Resp.More = true
		return true, nil
	}
	size := len(i.Key) + rec.RevMeta.TextBytes() + feature.KeyOverheadBytes
	if p.values {
		size += int(rec.Size)
	}
	if len(p.Resp.Kvs) > 0 && p.bytes+size > p.bytesMax {
		p.Resp.More, p.cut = true, true
		return true, nil
	}
	if err := p.src.Spend(size); err != nil {
		return false, err
	}
	value, err := p.value(i.Key, rec)
	if err != nil {
		return false, err
	}
	kv := p.memory.newKeyValue()
	rec.Show(kv, p.memory.clone(i.Key), value)
	p.bytes += size
	p.Resp.Kvs = append(p.Resp.Kvs, kv)
	return true, nil
}

// value returns the value of a record in memory that stays valid, or nil if the request wants no values.
func (p *Page) value(key []byte, rec *stored.Record) ([]byte, error) {
	switch {
	case !p.values:
		return nil, nil
	case !p.shares || rec.Chunks() > 0:
		return p.src.Value(key, rec)
	case rec.Lent:
		return p.memory.clone(rec.Value), nil
	}
	return rec.Value, nil
}

// passes applies the request's revision filters.
func passes(r *kvpb.RangeRequest, rec *stored.Record) bool {
	return rec.Mod >= r.MinModRevision && (r.MaxModRevision == 0 || rec.Mod <= r.MaxModRevision) &&
		rec.Create >= r.MinCreateRevision && (r.MaxCreateRevision == 0 || rec.Create <= r.MaxCreateRevision)
}

// Answer tracks how many bytes the results of one transaction may still take.
type Answer struct {
	SegmentKeys int // see PageOf
	Left        int
	Over        bool // the results did not fit, so none of them will be returned
	Reads       bool // the transaction is a read that does not go through the log
}

// Take subtracts n bytes of results from a.Left, and sets a.Over if they do not fit.
func (a *Answer) Take(n int) {
	a.Left -= n
	a.Over = a.Over || a.Left < 0
}

// Page answers a range request inside a transaction. Once the transaction's results no longer fit, it reads nothing. A range may
// be truncated only by its own max_bytes: if the transaction's size limit truncates the range, Page sets a.Over.
func (a *Answer) Page(src *pending.Source, r *kvpb.RangeRequest) (*kvpb.RangeResponse, error) {
	if a.Over {
		return &kvpb.RangeResponse{}, nil
	}
	bytesMax, own := a.Left, false
	if r.MaxBytes > 0 && r.MaxBytes <= int64(a.Left) {
		bytesMax, own = int(r.MaxBytes), true
	}
	p, err := PageOf(src, r, a.SegmentKeys, bytesMax, !a.Reads)
	if err != nil {
		return nil, err
	}
	a.Take(p.bytes)
	a.Over = a.Over || (p.cut && !own)
	return p.Resp, nil
}
