// Package treap is an immutable ordered map with string keys. A change copies O(log n) nodes
// and shares the rest, so old versions stay readable without locks, and comparing two
// versions skips what they share.
package treap

import (
	"hash/maphash"
	"iter"
)

// A node's priority is the hash of its key, so the shape of a tree depends only on its keys.
// The seed is random: keys cannot be chosen to unbalance it.
var seed = maphash.MakeSeed()

// Map is a version of the map. The zero value is empty.
type Map[V any] struct {
	root *node[V]
	size int
}

type node[V any] struct {
	key         string
	value       *V
	priority    uint64
	left, right *node[V]
}

func (n *node[V]) above(o *node[V]) bool {
	return n.priority > o.priority || (n.priority == o.priority && n.key < o.key)
}

func (n *node[V]) with(left, right *node[V]) *node[V] {
	if left == n.left && right == n.right {
		return n
	}
	return &node[V]{n.key, n.value, n.priority, left, right}
}

// Len is the number of keys.
func (m Map[V]) Len() int { return m.size }

// Get returns the value of a key, or nil.
func (m Map[V]) Get(key string) *V {
	for n := m.root; n != nil; {
		switch {
		case key < n.key:
			n = n.left
		case key > n.key:
			n = n.right
		default:
			return n.value
		}
	}
	return nil
}

// Set returns a version in which key has a value. A nil value removes the key.
func (m Map[V]) Set(key string, value *V) Map[V] {
	if m.Get(key) != nil {
		m.size--
	}
	left, right := split(m.root, key)
	if value != nil {
		m.size++
		left = join(left, &node[V]{key: key, value: value, priority: maphash.String(seed, key)})
	}
	m.root = join(left, right)
	return m
}

// split returns the keys below and the keys above key.
func split[V any](n *node[V], key string) (left, right *node[V]) {
	switch {
	case n == nil:
		return nil, nil
	case key < n.key:
		left, right = split(n.left, key)
		return left, n.with(right, n.right)
	case key > n.key:
		left, right = split(n.right, key)
		return n.with(n.left, left), right
	}
	return n.left, n.right
}

// join requires that all keys of left are below those of right.
func join[V any](left, right *node[V]) *node[V] {
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	case left.above(right):
		return left.with(left.left, join(left.right, right))
	}
	return right.with(join(left, right.left), right.right)
}

// From iterates in order over the values of key and all keys above it.
func (m Map[V]) From(key string) iter.Seq[*V] {
	return func(yield func(*V) bool) { ascend(m.root, key, yield) }
}

func ascend[V any](n *node[V], from string, yield func(*V) bool) bool {
	if n == nil {
		return true
	}
	if n.key >= from && (!ascend(n.left, from, yield) || !yield(n.value)) {
		return false
	}
	return ascend(n.right, from, yield)
}

// Diff iterates in key order over the values that differ between two versions of a map. Values are compared as pointers. If a key
// is missing from one version, its value there is nil.
func Diff[V any](from, to Map[V]) iter.Seq2[*V, *V] {
	return func(yield func(from, to *V) bool) { diff(from.root, to.root, yield) }
}

// diff implements Diff. Of the two roots, the one with the higher priority can occur in the other tree only as that tree's root.
// So if the roots' keys differ, the key with the higher priority is missing from the other tree.
func diff[V any](a, b *node[V], yield func(from, to *V) bool) bool {
	switch {
	case a == b:
		return true
	case a != nil && b != nil && a.key == b.key:
		return diff(a.left, b.left, yield) && (a.value == b.value || yield(a.value, b.value)) && diff(a.right, b.right, yield)
	case b == nil || (a != nil && a.above(b)):
		left, right := split(b, a.key)
		return diff(a.left, left, yield) && yield(a.value, nil) && diff(a.right, right, yield)
	}
	left, right := split(a, b.key)
	return diff(left, b.left, yield) && yield(nil, b.value) && diff(right, b.right, yield)
}
