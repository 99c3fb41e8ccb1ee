package sim

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// pendingChange is a change of the members that may take effect.
type pendingChange struct {
	change *command.Change
	entry  [2]uint64 // index and term in somebody's log; 0: a leader was asked for it
	until  int64     // and proposes it until then
}

// propose notes the changes of members that a node is about to write to its log.
func (w *world) propose(it member.LogItem) {
	write := member.Join([]member.LogItem{it}, member.LogBytesMax)
	for _, e := range write.Batch.Entries {
		entry := [2]uint64{e.GetIndex(), e.GetTerm()}
		if e.GetType() != raftpb.EntryConfChangeV2 || slices.ContainsFunc(w.pending, func(p *pendingChange) bool { return p.entry == entry }) {
			continue
		}
		decoded, err := member.Decode(e)
		if err != nil {
			w.fail("entry %d: %v", e.GetIndex(), err)
		}
		w.pending = append(w.pending, &pendingChange{decoded.Commands[0].GetChange(), entry, math.MaxInt64})
	}
}

// voterSets are the sets of voters that may have to elect a leader: those of the last entry that any node
// has applied, with a learner that may be promoted at any time; those after a pending change; and those before
// the last change, while a voter may not know that it is committed.
func (w *world) voterSets() [][]uint64 {
	r := w.roster()
	all := [][]uint64{w.voting(r)}
	for _, m := range r.Members {
		if !m.StaysLearner && !slices.Contains(r.Voters, m.Id) {
			all = append(all, append(slices.Clone(r.Voters), m.Id))
		}
	}
	w.pending = slices.DeleteFunc(w.pending, func(p *pendingChange) bool {
		return p.until <= w.now || p.entry[0] > 0 && p.entry[0] <= w.judge.index
	})
	for _, p := range w.pending {
		if next, err := roster.Change(r, p.change); err == nil {
			all = append(all, next.Voters)
		}
	}
	for _, n := range w.withIDs(all[0]) {
		if hard, _, err := n.store.Log().InitialState(); err == nil && !n.unsound() && hard.GetCommit() < w.judge.changed {
			return append(all, w.judge.before)
		}
	}
	return all
}

// sound: a majority of the voters has all that it has confirmed, also without a node.
func (w *world) sound(voters []uint64, without *node) bool {
	count := 0
	for _, n := range w.withIDs(voters) {
		count += one(n != without && !n.unsound())
	}
	return count > len(voters)/2
}

// noticed is after how long every leader knows that a node does not answer.
const noticed = 15_000 * ms

// safeChange reports whether a change of the members is safe both now and after each pending one, which may come first.
func (w *world) safeChange(c *command.Change) bool {
	return w.safeChangeOf(w.roster(), c) && !slices.ContainsFunc(w.pending, func(p *pendingChange) bool {
		before, err := roster.Change(w.roster(), p.change)
		return p.until > w.now && err == nil && !w.safeChangeOf(before, c)
	})
}

// safeChangeOf reports whether the quorum after a change is independent of any loss that no leader can know of yet,
// and of damage that nobody has found.
func (w *world) safeChangeOf(r *command.Roster, c *command.Change) bool {
	next, err := roster.Change(r, c)
	if err != nil || w.sound(next.Voters, nil) {
		return true
	}
	return !slices.ContainsFunc(w.withIDs(next.Voters), func(n *node) bool {
		return n.disk.rotten || n.rejoining != nil && w.now-n.rejoining.began < noticed
	})
}
