package keyindex

import "github.com/dgraph-io/badger/v4/table"

// Locate calls fn with the block that Find would read for a key, if there is one. It reads no table itself. It returns false if
// it can tell that the index will not answer, so that Badger must be searched. stored is the key with its prefix.
func (x *Index) Locate(stored []byte, fn func(t *table.Table, offset, length int)) bool {
	key := stored[1:]
	if x.skip(key) {
		return false
	}
	b := x.current.Load()
	at, _, free := b.find(x.hash(key))
	if !at.isEntry() {
		return at == 0 && free != nil && b.complete
	}
	id, block, _ := at.entry()
	r := x.acquire(id, stored)
	if r == nil {
		return false
	}
	defer release(r)
	offset, length := r.Extent(block)
	fn(r.Table, offset, length)
	return true
}
