// Package ordered has the B-trees of github.com/tidwall/btree behind interfaces, to shorten builds.
//
// The compiler instantiates all methods of a generic type again in each package that can reach the type, even through
// unexported fields. The state machine has ten B-trees, and most of the node's packages can reach it. If its fields have
// the library's types, compiling those packages and their tests takes twice as long. An interface hides the type, so a
// tree is compiled only in the package that creates it.
//
// The methods are those of the library. A tree has no lock: any number of goroutines may read a tree that nobody changes.
package ordered

import (
	"cmp"

	"github.com/tidwall/btree"
)

// Tree is a btree.BTreeG: a sorted set of items.
type Tree[T any] interface {
	Len() int
	Get(key T) (item T, found bool)
	GetAt(index int) (item T, found bool)
	Min() (item T, found bool)
	Set(item T) (previous T, replaced bool)
	// Load is like Set, and faster if the items are added in ascending order.
	Load(item T) (previous T, replaced bool)
	Delete(key T) (previous T, deleted bool)
	Clear()
	Scan(visit func(T) bool)
	Ascend(from T, visit func(T) bool)
	Descend(from T, visit func(T) bool)
}

// NewTree returns an empty tree that sorts its items with less.
func NewTree[T any](less func(a, b T) bool) Tree[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// Copy returns a copy of a tree in constant time. The two trees share their nodes until one of them is changed.
func Copy[T any](t Tree[T]) Tree[T] { return t.(*btree.BTreeG[T]).Copy() }

// Descend is t.Descend for hot paths. A call through the interface moves visit, and the variables that it uses, to the heap.
func Descend[T any](t Tree[T], from T, visit func(T) bool) { t.(*btree.BTreeG[T]).Descend(from, visit) }

// Iterator is a btree.IterG. Its tree must not change while it is in use.
type Iterator[T any] interface {
	Seek(key T) bool
	Next() bool
	Item() T
}

// Iterate returns an iterator over a tree. Call Seek first.
func Iterate[T any](t Tree[T]) Iterator[T] { return new(t.(*btree.BTreeG[T]).Iter()) }

// Map is a btree.Map: a map that is sorted by its keys.
type Map[K cmp.Ordered, V any] interface {
	Len() int
	Get(key K) (value V, found bool)
	Set(key K, value V) (previous V, replaced bool)
	Delete(key K) (previous V, deleted bool)
	Scan(visit func(K, V) bool)
	Ascend(from K, visit func(K, V) bool)
	Descend(from K, visit func(K, V) bool)
}

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return new(btree.Map[K, V]) }

// CopyMap is like Copy, for a map.
func CopyMap[K cmp.Ordered, V any](m Map[K, V]) Map[K, V] { return m.(*btree.Map[K, V]).Copy() }
