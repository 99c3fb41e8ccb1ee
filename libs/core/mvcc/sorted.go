package mvcc

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/store"
)

// sorted answers a range sorted by something other than its keys. It keeps what
// sorts before the end of the page and no more, and reads values after the cut,
// but for those to sort by. A log entry is refused where all keys and values that
// it sorts have more than sortBytesMax, as it always was: the result is a part of
// what is applied.
func (p *page) sorted(logged bool) error {
	first := newFirst(p)
	seen := 0
	err := p.src.scan(p.r.Key, p.r.RangeEnd, false, func(i *item) (bool, error) {
		p.resp.Count++
		rec, err := i.record()
		if err != nil || p.filtered && !passes(p.r, rec) {
			return err == nil, err
		}
		if logged {
			size := len(i.key) + rec.revMeta.textBytes() + kvOverheadBytes
			if p.values || first.byValue {
				size += int(rec.size)
			}
			if seen > 0 && seen+size > sortBytesMax {
				return false, errSortTooLarge
			}
			seen += size
		}
		return true, first.offer(i.key, rec)
	})
	if err != nil {
		return err
	}
	first.tree.Scan(func(c *candidate) bool {
		size := c.bytes
		p.cut = len(p.resp.Kvs) > 0 && p.bytes+size > p.bytesMax
		if p.cut || p.limit > 0 && int64(len(p.resp.Kvs)) == p.limit {
			p.resp.More = true
			return false
		}
		p.bytes += size
		kv := c.rec.keyValue(c.key, nil)
		if p.values {
			kv.Value = c.rec.value
		}
		p.resp.Kvs = append(p.resp.Kvs, kv)
		return true
	})
	if !p.values || first.byValue {
		return nil
	}
	return p.fill()
}

var errSortTooLarge = api.Errorf(api.KindTooLarge, "sorting takes more than %d bytes of keys and values: narrow the range or sort by key", sortBytesMax)

// fill reads the values of a page that has none yet.
func (p *page) fill() error {
	for _, kv := range p.resp.Kvs {
		rec, found, err := p.src.get(kv.Key)
		if err == nil && !found {
			err = fmt.Errorf("%w: key %q was there a moment ago", store.ErrCorrupt, kv.Key)
		}
		if err == nil {
			err = p.src.spend(int(rec.size))
		}
		if err == nil {
			kv.Value, err = p.src.value(kv.Key, &rec)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// candidate is a key that may come on a sorted page.
type candidate struct {
	key   []byte
	rec   record // with its value only where that is sorted by
	bytes int    // in the answer
	kept  int    // in memory
}

// topKeys holds those that sort first of the keys offered: a page, and the one after
// it, which tells that there are more and why the page ends.
type topKeys struct {
	page    *page
	byValue bool
	tree    *btree.BTreeG[*candidate]
	bytes   int // in the answer
	kept    int // in memory
	paid    int // the most that kept was
	probe   candidate
}

func newFirst(p *page) *topKeys {
	f := &topKeys{page: p, byValue: p.r.SortTarget == kvpb.RangeRequest_VALUE}
	sign := 1
	if p.r.SortOrder == kvpb.RangeRequest_DESCEND {
		sign = -1
	}
	f.tree = btree.NewBTreeGOptions(func(a, b *candidate) bool {
		order := sign * compareBy(p.r.SortTarget, &a.rec, &b.rec)
		return order < 0 || order == 0 && bytes.Compare(a.key, b.key) < 0
	}, btree.Options{NoLocks: true})
	return f
}

func compareBy(t kvpb.RangeRequest_SortTarget, a, b *record) int {
	switch t {
	case kvpb.RangeRequest_VERSION:
		return cmp.Compare(a.version, b.version)
	case kvpb.RangeRequest_CREATE:
		return cmp.Compare(a.create, b.create)
	case kvpb.RangeRequest_MOD:
		return cmp.Compare(a.mod, b.mod)
	default:
		return bytes.Compare(a.value, b.value)
	}
}

// beyond tells whether the page ends before a key that so many others, with so many
// bytes, come before.
func (f *topKeys) beyond(others, bytes int) bool {
	return f.page.limit > 0 && int64(others) > f.page.limit || others > 1 && bytes > f.page.bytesMax
}

// offer keeps a key if it may come on the page. key and rec are the caller's.
func (f *topKeys) offer(key []byte, rec *record) (err error) {
	c := &f.probe // most are not kept
	*c = candidate{key: key, rec: *rec, bytes: len(key) + rec.revMeta.textBytes() + kvOverheadBytes}
	c.kept = c.bytes
	if f.page.values {
		c.bytes += int(rec.size)
	}
	if !f.byValue {
		c.rec.value = nil
	} else if c.kept += int(rec.size); rec.chunks() > 0 {
		if c.rec.value, err = f.page.src.value(key, rec); err != nil {
			return err
		}
	}
	last, some := f.tree.Max()
	if some && f.beyond(f.tree.Len(), f.bytes) && !f.tree.Less(c, last) {
		return nil
	}
	kept := *c
	c, kept.key = &kept, bytes.Clone(key)
	if f.byValue && rec.chunks() == 0 {
		kept.rec.value = bytes.Clone(rec.value)
	}
	f.tree.Set(c)
	f.bytes, f.kept = f.bytes+c.bytes, f.kept+c.kept
	for last, _ = f.tree.Max(); f.beyond(f.tree.Len()-1, f.bytes-last.bytes); last, _ = f.tree.Max() {
		f.tree.PopMax()
		f.bytes, f.kept = f.bytes-last.bytes, f.kept-last.kept
	}
	return f.pay()
}

// pay asks for memory where more is kept than ever before.
func (f *topKeys) pay() error {
	if f.kept > sortBytesMax && f.tree.Len() > 1 {
		return errSortTooLarge
	}
	if f.kept <= f.paid {
		return nil
	}
	more := f.kept - f.paid
	f.paid = f.kept
	return f.page.src.spend(more)
}
