package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

// selectionBlock is how many keys share an allocation.
const selectionBlock = 128

// selection stores the keys that a scan has selected for a deferred delete, with the parts of their records that parts.deleteKey
// needs.
type selection struct {
	blocks [][]stored.Item
	arena  pending.Arena
	len    int
}

// add copies a key and its record. The caller must have called i.Head.
func (s *selection) add(i *stored.Item) {
	kept := stored.Item{Key: s.arena.Clone(i.Key), Rec: i.Rec.WithoutValue()}
	if i.Rec.Size <= carriedValueBytes {
		kept.Rec.Value = s.arena.Clone(i.Rec.Value)
	}
	if s.len%selectionBlock == 0 {
		s.blocks = append(s.blocks, make([]stored.Item, 0, selectionBlock))
	}
	last := &s.blocks[len(s.blocks)-1]
	*last = append(*last, kept)
	s.len++
}

func (s *selection) each(fn func(*stored.Item) error) error {
	for _, block := range s.blocks {
		for i := range block {
			if err := fn(&block[i]); err != nil {
				return err
			}
		}
	}
	return nil
}
