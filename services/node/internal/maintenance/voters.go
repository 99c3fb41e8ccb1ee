package maintenance

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// announceEvery is how often a node that is short of space tells the others what is left.
const announceEvery = 200 * time.Millisecond

// report describes a node's space to the other nodes.
type report struct {
	// OverQuota says that the node's alarm is raised, for lack of either quota or disk space.
	OverQuota bool `json:"over_quota,omitempty"`
	LowDisk   bool `json:"low_disk,omitempty"`
	// Applied is the index of the state that was measured. The following fields have the same meaning as in mvcc.Space.
	Applied     uint64 `json:"applied,omitempty"`
	CopyBytes   int64  `json:"copy_bytes,omitempty"`
	SpareBytes  int64  `json:"spare_bytes,omitempty"`
	DeleteBytes int64  `json:"delete_bytes,omitempty"`
}

// measured reports whether the report's byte counts are known.
func (r report) measured() bool { return r.Applied > 0 }

// reports holds the latest report of each other voter, by id.
type reports struct {
	mu   sync.Mutex // serializes writers; readers need no lock
	byID atomic.Pointer[map[uint64]report]
}

// all returns a map that must not be changed.
func (r *reports) all() map[uint64]report {
	if all := r.byID.Load(); all != nil {
		return *all
	}
	return nil
}

// change replaces the map by a copy that fn has changed.
func (r *reports) change(fn func(map[uint64]report)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := map[uint64]report{}
	maps.Copy(next, r.all())
	fn(next)
	r.byID.Store(&next)
}

// hear records what another node has said about its space.
func (s *Space) hear(id uint64, r report) {
	if !slices.Contains(s.view.Roster().Voters, id) {
		return
	}
	changed := s.others.all()[id].OverQuota != r.OverQuota
	s.others.change(func(all map[uint64]report) { all[id] = r })
	if changed {
		s.sweepDue.Notify()
	}
}

// exchange sends this node's space report to the other nodes, and returns their replies, which have their digests at index. It
// records the space of the voters that answer. It forgets the report of a voter that does not answer, because a node that is down
// must not block writes.
func (s *Space) exchange(ctx context.Context, index uint64) map[uint64]digestMessage {
	before, asked := s.others.all(), time.Now()
	question := digestMessage{Index: index, Node: s.view.NodeID, Followers: s.followers.Reports(time.Now()), report: s.report()}
	answers := s.peers.Broadcast[digestMessage](ctx, cluster.SubjectDigest, question)
	for _, m := range answers {
		s.followers.Merge(m.Followers, asked)
	}
	voters := s.view.Roster().Voters
	s.others.change(func(all map[uint64]report) {
		for _, id := range slices.Concat(voters, slices.Collect(maps.Keys(all))) {
			switch m, answered := answers[id]; {
			case all[id] != before[id]: // the voter has sent a report meanwhile, which may be newer than its reply
			case answered && slices.Contains(voters, id):
				all[id] = m.report
			default:
				delete(all, id)
			}
		}
	})
	return answers
}

// announce sends this node's report to the other nodes when its alarm is raised or cleared, and every announceEvery while it is
// raised.
func (s *Space) announce(ctx context.Context) {
	for {
		var again <-chan time.Time
		if s.Alarm() {
			again = time.After(announceEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.alarmChanged:
		case <-again:
		}
		s.exchange(ctx, s.raft.State().Index)
	}
}

// announceFollowers tells the other nodes at once of a new reader of the event feed, so that they keep the history that the
// reader needs.
func (s *Space) announceFollowers(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-s.followers.Exchange:
			s.exchange(ctx, s.raft.State().Index)
			wait.Idle(ctx, announceEvery)
		}
	}
}
