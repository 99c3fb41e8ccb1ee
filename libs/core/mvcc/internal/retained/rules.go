package retained

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Rules is the set of rules. One that a Writer has finished with never changes.
type Rules struct {
	tree    *btree.BTreeG[slot]
	removed []*Rule // that still have rows, by id
	hold    store.TS
	lastID  uint64 // as in the row of rule 0; ids are not reused
	low     bool   // as in the row of rule 0: the last sweep said that space is low
}

// slot is a rule's place in the tree: by prefix, a bucket's after an administrator's.
type slot struct {
	prefix []byte
	bucket bool
	rule   *Rule
}

func slotLess(a, b slot) bool {
	order := bytes.Compare(a.prefix, b.prefix)
	return order < 0 || order == 0 && !a.bucket && b.bucket
}

// ReadRules reads the rules of a state.
func ReadRules(view store.View) (*Rules, error) {
	s := &Rules{tree: btree.NewBTreeGOptions(slotLess, btree.Options{NoLocks: true})}
	it := view.Scan([]byte{PrefixRule}, []byte{PrefixRule + 1}, false)
	defer it.Close()
	for it.Next() {
		row := bytes.Clone(it.Value())
		if err := it.Err(); err != nil {
			return nil, err
		}
		if err := s.load(it.Key(), row); err != nil {
			return nil, err
		}
	}
	s.updateHold()
	return s, it.Err()
}

func (s *Rules) load(stateKey, row []byte) error {
	c, err := decoder(stateKey, row)
	if err != nil {
		return err
	}
	if len(stateKey) != 1+8 {
		return corrupt(stateKey, "has a malformed key")
	}
	r := &Rule{id: binary.BigEndian.Uint64(stateKey[1:])}
	if r.id == 0 {
		var last int64
		c.ints(&last)
		s.lastID = uint64(last)
		if len(c.b) > 0 {
			c.flags(&s.low)
		}
	} else if r.fields(&c); r.removed {
		s.removed = append(s.removed, r)
	} else {
		s.put(r)
	}
	return c.done(stateKey)
}

func (s *Rules) put(r *Rule) { s.tree.Set(slot{[]byte(r.Prefix), r.Bucket, r}) }

func (s *Rules) clone() *Rules {
	return &Rules{tree: s.tree.Copy(), removed: slices.Clone(s.removed), hold: s.hold, lastID: s.lastID, low: s.low}
}

func (s *Rules) updateHold() {
	s.hold = 0
	for r := range s.All() {
		s.hold = earliest(s.hold, r.hold)
	}
}

// Len is the number of rules.
func (s *Rules) Len() int { return s.tree.Len() }

// Find returns the rule of exactly this prefix, or nil.
func (s *Rules) Find(prefix string, bucket bool) *Rule {
	found, _ := s.tree.Get(slot{prefix: []byte(prefix), bucket: bucket})
	return found.rule
}

// All yields the rules by prefix.
func (s *Rules) All() iter.Seq[*Rule] {
	return func(yield func(*Rule) bool) {
		s.tree.Scan(func(at slot) bool { return yield(at.rule) })
	}
}

// Covering appends the rules whose prefix a key has, the longest first.
func (s *Rules) Covering(rules []*Rule, key []byte) []*Rule {
	for len(key) > 0 {
		// A rule that is not a prefix of the key tells how long the next one can be.
		common := 0
		s.tree.Descend(slot{prefix: key, bucket: true}, func(at slot) bool {
			if bytes.HasPrefix(key, at.prefix) {
				rules = append(rules, at.rule)
				return true
			}
			for common < len(at.prefix) && common < len(key) && at.prefix[common] == key[common] {
				common++
			}
			return false
		})
		key = key[:common]
	}
	return rules
}

// overlapping returns the rules that cover a key of the range, by prefix.
func (s *Rules) overlapping(keys keyspace.Range) []*Rule {
	if keys.Empty() {
		return nil
	}
	rules := s.Covering(nil, keys.Lower)
	slices.Reverse(rules)
	s.tree.Ascend(slot{prefix: append(bytes.Clone(keys.Lower), 0)}, func(at slot) bool {
		if !keys.Contains(at.prefix) {
			return false
		}
		rules = append(rules, at.rule)
		return true
	})
	return rules
}

// Hold is the oldest TS as of which the store must still be readable, 0 for none.
func (s *Rules) Hold() store.TS { return s.hold }

// Due reports whether a Sweep at the given time has work to do. With paused, it may copy nothing.
func (s *Rules) Due(now int64, paused bool) bool {
	for r := range s.All() {
		if r.needsPass(paused) || r.due != 0 && r.due <= now {
			return true
		}
	}
	return len(s.removed) > 0
}
