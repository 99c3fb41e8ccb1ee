package query

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// SortBytesMax bounds the keys and values that are gathered to sort a range by something other than its keys. Exceeding it fails
// with too_large.
const SortBytesMax = 64 << 20

// sorted answers a range that is sorted by something other than its keys. It keeps in memory only the keys that can still be on
// the page. Unless it sorts by value, it loads values only after the page is known.
//
// If the range is part of a command in the log, it is refused when all the keys and values that it sorts exceed SortBytesMax,
// although they are not all kept in memory. Earlier releases refused such a command, and all nodes must get the same result.
func (p *Page) sorted(logged bool) error {
	first := newFirst(p)
	seen := 0
	err := p.src.Scan(p.r.Key, p.r.RangeEnd, false, func(i *stored.Item) (bool, error) {
		p.Resp.Count++
		rec, err := i.Record()
		if err != nil || (p.filtered && !passes(p.r, rec)) {
			return err == nil, err
		}
		if logged {
			size := len(i.Key) + rec.RevMeta.TextBytes() + feature.KeyOverheadBytes
			if p.values || first.byValue {
				size += int(rec.Size)
			}
			if seen > 0 && seen+size > SortBytesMax {
				return false, ErrSortTooLarge
			}
			seen += size
		}
		return true, first.offer(i.Key, rec)
	})
	if err != nil {
		return err
	}
	first.tree.Scan(func(c *candidate) bool {
		size := c.bytes
		p.cut = len(p.Resp.Kvs) > 0 && p.bytes+size > p.bytesMax
		if p.cut || (p.limit > 0 && int64(len(p.Resp.Kvs)) == p.limit) {
			p.Resp.More = true
			return false
		}
		p.bytes += size
		kv := c.rec.KeyValue(c.key, nil)
		if p.values {
			kv.Value = c.rec.Value
		}
		p.Resp.Kvs = append(p.Resp.Kvs, kv)
		return true
	})
	if !p.values || first.byValue {
		return nil
	}
	return p.fill()
}

// ErrSortTooLarge refuses a sort of more than SortBytesMax.
var ErrSortTooLarge = api.Errorf(api.KindTooLarge, "sorting takes more than %d bytes of keys and values: narrow the range or sort by key", SortBytesMax)

// fill reads the values of the keys that are on the page.
func (p *Page) fill() error {
	for _, kv := range p.Resp.Kvs {
		rec, found, err := p.src.Get(kv.Key)
		if err == nil && !found {
			err = fmt.Errorf("%w: key %q was there a moment ago", store.ErrCorrupt, kv.Key)
		}
		if err == nil {
			err = p.src.Spend(int(rec.Size))
		}
		if err == nil {
			kv.Value, err = p.src.Value(kv.Key, &rec)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// candidate is a key that may end up on a sorted page.
type candidate struct {
	key   []byte
	rec   stored.Record // includes the value only if the range is sorted by value
	bytes int           // its size in the response
	kept  int           // its size in memory
}

// topKeys keeps those of the offered keys that sort first: enough for a page, plus one more. The extra key shows that there are
// more keys, and which limit ends the page.
type topKeys struct {
	page    *Page
	byValue bool
	tree    *btree.BTreeG[*candidate]
	bytes   int // the candidates' size in the response
	kept    int // the candidates' size in memory
	paid    int // the highest value of kept so far, which has been charged to the budget
	probe   candidate
}

func newFirst(p *Page) *topKeys {
	f := &topKeys{page: p, byValue: p.r.SortTarget == kvpb.RangeRequest_VALUE}
	sign := 1
	if p.r.SortOrder == kvpb.RangeRequest_DESCEND {
		sign = -1
	}
	f.tree = btree.NewBTreeGOptions(func(a, b *candidate) bool {
		order := sign * compareBy(p.r.SortTarget, &a.rec, &b.rec)
		return order < 0 || (order == 0 && bytes.Compare(a.key, b.key) < 0)
	}, btree.Options{NoLocks: true})
	return f
}

func compareBy(t kvpb.RangeRequest_SortTarget, a, b *stored.Record) int {
	switch t {
	case kvpb.RangeRequest_VERSION:
		return cmp.Compare(a.Version, b.Version)
	case kvpb.RangeRequest_CREATE:
		return cmp.Compare(a.Create, b.Create)
	case kvpb.RangeRequest_MOD:
		return cmp.Compare(a.Mod, b.Mod)
	default:
		return bytes.Compare(a.Value, b.Value)
	}
}

// beyond reports whether a key is too far back in the sort order to be needed for the page. others and bytes are the number and
// the total size of the candidates that sort before the key.
func (f *topKeys) beyond(others, bytes int) bool {
	return (f.page.limit > 0 && int64(others) > f.page.limit) || (others > 1 && bytes > f.page.bytesMax)
}

// offer keeps a copy of a key and its record if the key may end up on the page.
func (f *topKeys) offer(key []byte, rec *stored.Record) (err error) {
	c := &f.probe // avoids an allocation, because most keys are not kept
	*c = candidate{key: key, rec: *rec, bytes: len(key) + rec.RevMeta.TextBytes() + feature.KeyOverheadBytes}
	c.kept = c.bytes
	if f.page.values {
		c.bytes += int(rec.Size)
	}
	if f.byValue {
		c.kept += int(rec.Size)
	} else {
		c.rec.Value = nil
	}
	if f.byValue && rec.Chunks() > 0 {
		if c.rec.Value, err = f.page.src.Value(key, rec); err != nil {
			return err
		}
	}
	last, some := f.tree.Max()
	if some && f.beyond(f.tree.Len(), f.bytes) && !f.tree.Less(c, last) {
		return nil
	}
	kept := *c
	c, kept.key = &kept, bytes.Clone(key)
	if f.byValue && rec.Chunks() == 0 {
		kept.rec.Value = bytes.Clone(rec.Value)
	}
	f.tree.Set(c)
	f.bytes, f.kept = f.bytes+c.bytes, f.kept+c.kept
	for last, _ = f.tree.Max(); f.beyond(f.tree.Len()-1, f.bytes-last.bytes); last, _ = f.tree.Max() {
		f.tree.PopMax()
		f.bytes, f.kept = f.bytes-last.bytes, f.kept-last.kept
	}
	return f.pay()
}

// pay charges the read's budget whenever the candidates take more memory than ever before.
func (f *topKeys) pay() error {
	if f.kept > SortBytesMax && f.tree.Len() > 1 {
		return ErrSortTooLarge
	}
	if f.kept <= f.paid {
		return nil
	}
	more := f.kept - f.paid
	f.paid = f.kept
	return f.page.src.Spend(more)
}
