package mvcc

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
)

// The roster is stored in a single row. A cluster of version 0 has no such row.
var rosterKey = []byte{stored.PrefixRoster}

func readRoster(view store.View) (*command.Roster, error) {
	b, err := view.Get(rosterKey)
	if errors.Is(err, store.ErrNotFound) {
		return &command.Roster{}, nil
	} else if err != nil {
		return nil, err
	}
	return decodeRoster(b)
}

// RosterIn returns the roster if it is among the given rows of a state, and otherwise nil.
func RosterIn(rows []store.Mutation) (*command.Roster, error) {
	for _, m := range rows {
		if len(m.Key) == 1 && m.Key[0] == stored.PrefixRoster {
			return decodeRoster(m.Value)
		}
	}
	return nil, nil
}

func decodeRoster(b []byte) (*command.Roster, error) {
	var encoded []byte
	if err := stored.DecodeRow(rosterKey, b, nil, &encoded); err != nil {
		return nil, err
	}
	r := &command.Roster{}
	if err := proto.Unmarshal(encoded, r); err != nil {
		return nil, fmt.Errorf("%w: roster: %w", store.ErrCorrupt, err)
	}
	if r.Version > roster.Unreleased {
		return nil, fmt.Errorf("mvcc: the cluster has version %d, this program supports %d: upgrade it", r.Version, roster.Unreleased)
	}
	return r, nil
}

// change applies a command that changes the roster.
func (b *batch) change(c *command.Change) (*command.Roster, error) {
	next, err := roster.Change(b.roster, c)
	if err != nil {
		return nil, err
	}
	return next, b.setRoster(next)
}

func (b *batch) setRoster(next *command.Roster) error {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(next)
	if err != nil {
		return err
	}
	b.roster = next
	b.m.queues.CountShortIDs(capability.ShortLeaseIDs.In(next))
	b.queues = b.m.queues.Live()
	b.Muts = append(b.Muts, b.Row(rosterKey, encoded))
	b.m.digest.Roster(encoded)
	return nil
}
