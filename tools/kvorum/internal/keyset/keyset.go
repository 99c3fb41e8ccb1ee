// Package keyset reads and follows several prefixes and single keys at one revision. It reads no
// key between them, so it needs permission only for them.
package keyset

import (
	"context"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
)

// Set is an immutable set of keys at one revision. For a single prefix, it is a *client.Snapshot.
type Set interface {
	Revision() int64
	// ClusterUID identifies the store that the revision belongs to. It is empty if that is unknown.
	ClusterUID() string
	Len() int
	Get(key string) (client.KeyValue, bool)
	// List iterates in order over the keys that begin with prefix.
	List(prefix string) iter.Seq[client.KeyValue]
}

// Span is a prefix or a single key.
type Span struct {
	Key    string
	Prefix bool
}

// Contains reports whether the span selects key.
func (s Span) Contains(key string) bool {
	return key == s.Key || (s.Prefix && strings.HasPrefix(key, s.Key))
}

// Client returns the span as the client takes it.
func (s Span) Client() client.Span {
	if s.Prefix {
		return client.Prefix(s.Key)
	}
	return client.Key(s.Key)
}

// Spans sorts prefixes and keys, and drops those that another one includes.
func Spans(prefixes, keys []string) (kept []Span) {
	var all []Span
	for i, key := range slices.Concat(prefixes, keys) {
		all = append(all, Span{Key: key, Prefix: i < len(prefixes)})
	}
	slices.SortStableFunc(all, func(a, b Span) int { return strings.Compare(a.Key, b.Key) }) // a prefix stays before the same key
	for _, s := range all {
		if len(kept) == 0 || !kept[len(kept)-1].Contains(s.Key) {
			kept = append(kept, s)
		}
	}
	return kept
}

// Read reads the prefixes and the single keys at the newest revision.
func Read(ctx context.Context, c *client.Client, prefixes []string, keys ...string) (Set, error) {
	return read(ctx, c, Spans(prefixes, keys))
}

func read(ctx context.Context, c *client.Client, spans []Span) (Set, error) {
	if len(spans) == 0 {
		return New(0, nil), nil
	}
	ctx = client.OneStore(ctx)
	first, err := c.Snapshot(ctx, spans[0].Client())
	if err != nil {
		return nil, err
	} else if len(spans) == 1 {
		return first, nil
	}
	set := &sorted{revision: first.Revision(), clusterUID: first.ClusterUID(), kvs: slices.Collect(first.List(""))}
	for _, span := range spans[1:] {
		for kv, err := range c.List(ctx, span.Client(), client.AtRevision(first.Revision())) {
			if err != nil {
				return nil, err
			}
			set.kvs = append(set.kvs, kv)
		}
	}
	return set, nil
}

type sorted struct {
	revision   int64
	clusterUID string
	kvs        []client.KeyValue
}

// New returns a Set that takes ownership of kvs. If several elements have the same key, it keeps the first.
func New(revision int64, kvs []client.KeyValue) Set {
	slices.SortStableFunc(kvs, func(a, b client.KeyValue) int { return strings.Compare(a.Key, b.Key) })
	return &sorted{revision: revision, kvs: slices.CompactFunc(kvs, func(a, b client.KeyValue) bool { return a.Key == b.Key })}
}

func (s *sorted) Revision() int64 { return s.revision }

func (s *sorted) ClusterUID() string { return s.clusterUID }

func (s *sorted) Len() int { return len(s.kvs) }

func (s *sorted) search(key string) (int, bool) {
	return slices.BinarySearchFunc(s.kvs, key, func(kv client.KeyValue, key string) int { return strings.Compare(kv.Key, key) })
}

func (s *sorted) Get(key string) (client.KeyValue, bool) {
	if i, found := s.search(key); found {
		return s.kvs[i], true
	}
	return client.KeyValue{}, false
}

func (s *sorted) List(prefix string) iter.Seq[client.KeyValue] {
	return func(yield func(client.KeyValue) bool) {
		for i, _ := s.search(prefix); i < len(s.kvs) && strings.HasPrefix(s.kvs[i].Key, prefix); i++ {
			if !yield(s.kvs[i]) {
				return
			}
		}
	}
}

// Has reports whether any key begins with prefix.
func Has(s Set, prefix string) bool {
	for range s.List(prefix) {
		return true
	}
	return false
}

// Literal returns the part of a pattern before its first special character.
func Literal(pattern string) string {
	if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}

// Match returns, in order, the keys that consist of prefix and a match of a path.Match pattern.
func Match(s Set, prefix, pattern string) (kvs []client.KeyValue, err error) {
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, err
	}
	for kv := range s.List(prefix + Literal(pattern)) {
		if ok, _ := path.Match(pattern, kv.Key[len(prefix):]); ok { // the pattern is valid
			kvs = append(kvs, kv)
		}
	}
	return kvs, nil
}

// Children returns the sorted names of the keys and of the directories directly below dir,
// which ends with a slash. A name may be in both lists.
func Children(s Set, dir string) (keys, dirs []string) {
	for kv := range s.List(dir) {
		switch name, _, isDir := strings.Cut(kv.Key[len(dir):], "/"); {
		case name == "":
		case !isDir:
			keys = append(keys, name)
		case len(dirs) == 0 || dirs[len(dirs)-1] != name:
			dirs = append(dirs, name)
		}
	}
	slices.Sort(dirs) // the keys of "a-b/" precede those of "a/"
	return keys, dirs
}
