package retention

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Rules is the set of all retention rules. A Writer changes its own copy, and that copy never changes again after the Writer's
// batch.
type Rules struct {
	// tree has the rules that are in use.
	tree ordered.Tree[slot]
	// removed has the removed rules that still have rows, sorted by id.
	removed []*Rule
	// hold is the earliest Rule.hold of the rules in tree, or 0. It is up to date between commands.
	hold store.TS

	// These two fields are stored in one row, which has the state key that a rule with the id 0 would have.
	lastID uint64 // the greatest id that a rule has ever had
	low    bool   // the last sweep has said that space is low
}

// slot is an element of the tree of rules. Slots are sorted by prefix, and a bucket's rule comes after an
// administrator's with the same prefix.
type slot struct {
	prefix []byte
	bucket bool
	rule   *Rule
}

func slotLess(a, b slot) bool {
	order := bytes.Compare(a.prefix, b.prefix)
	return order < 0 || (order == 0 && !a.bucket && b.bucket)
}

// ReadRules reads the rules of a state.
func ReadRules(view store.View) (*Rules, error) {
	s := &Rules{tree: ordered.NewTree(slotLess)}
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

// load adds the content of one row to s. The row is either a rule, or the row with the id 0 that stores lastID and low.
func (s *Rules) load(stateKey, row []byte) error {
	c, err := decoder(stateKey, row)
	if err != nil {
		return err
	}
	if len(stateKey) != 1+8 {
		return corrupt(stateKey, "has a malformed key")
	}
	id := binary.BigEndian.Uint64(stateKey[1:])
	if id == 0 { // see Writer.writeShared
		var lastID int64
		c.ints(&lastID)
		s.lastID = uint64(lastID)
		if len(c.b) > 0 {
			c.flags(&s.low)
		}
		return c.done(stateKey)
	}
	r := &Rule{id: id}
	r.fields(&c)
	if r.removed {
		s.removed = append(s.removed, r)
	} else {
		s.put(r)
	}
	return c.done(stateKey)
}

func (s *Rules) put(r *Rule) { s.tree.Set(slot{[]byte(r.Prefix), r.Bucket, r}) }

func (s *Rules) clone() *Rules {
	return &Rules{tree: ordered.Copy(s.tree), removed: slices.Clone(s.removed), hold: s.hold, lastID: s.lastID, low: s.low}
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

// Covering appends the rules that cover a key, the one with the longest prefix first.
//
// Covering walks backwards from the key through the sorted rules. When it meets a rule that does not cover the key, any further
// matching rule must be a prefix of both the key and that rule's prefix. So the walk starts again at their common prefix. For
// example, with the rules /a, /a/b, /a/c and the key /a/d/x, the walk meets /a/c and starts again at /a/. There it finds /a,
// without having visited /a/b.
func (s *Rules) Covering(rules []*Rule, key []byte) []*Rule {
	for len(key) > 0 {
		// common stays 0 if the walk reaches the first rule, which ends the loop.
		common := 0
		ordered.Descend(s.tree, slot{prefix: key, bucket: true}, func(at slot) bool {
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

// overlapping returns the rules that cover any key of a range, sorted by prefix. Those are the rules that cover its
// lower bound, and the rules whose prefix is inside it.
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

// Hold returns the oldest timestamp at which the store must stay readable, because a retention rule has yet to copy values from
// that state. It returns 0 if all values are copied.
func (s *Rules) Hold() store.TS { return s.hold }

// Due reports whether a Sweep at the given time has work to do. paused says that the sweep may copy no values, because space is
// low.
func (s *Rules) Due(now int64, paused bool) bool {
	for r := range s.All() {
		if r.needsPass(paused) || (r.due != 0 && r.due <= now) {
			return true
		}
	}
	return len(s.removed) > 0
}
