package replica

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/mutant"
)

// reads are the linearizable reads of this node: those that wait for a round,
// and the rounds under way. A read joins only a round that was not yet sent.
//
// Raft drops rounds without notice, so they are repeated under a new number. The answer to any round,
// however late, serves the reads of that round and of all earlier ones: they had arrived when it began.
type reads struct {
	next    uint64 // number of the next round; starts at the nonce
	waiting []Read
	rounds  []round
	pacer   pacer
	// repeatAt is when another round begins if one is still unanswered.
	repeatAt int64
}

type round struct {
	number uint64
	began  int64
	reads  []Read
}

func newReads(cfg Config) reads {
	return reads{next: cfg.Nonce, pacer: newPacer(cfg.Tuning.GatherDelay)}
}

// due is when the next round may start.
func (q *reads) due() int64 { return q.pacer.Due(len(q.rounds), len(q.waiting)) }

// Read asks for a quorum round. The read comes back in Effects.Reads, or in
// Effects.RefusedReads when its deadline passes, no leader is found, or too many wait.
func (r *Replica) Read(rd Read) {
	rd.arrived = r.now
	r.reports.Request(0)
	if rd.Term != 0 && mutant.Is(mutant.RenewWithoutQuorum) {
		r.effects.Reads = append(r.effects.Reads, ReleasedReads{0, []Read{rd}})
		return
	}
	if len(r.reads.waiting) >= r.cfg.Tuning.Reads {
		r.effects.RefusedReads = append(r.effects.RefusedReads, rd)
		return
	}
	if q := &r.reads; len(q.rounds) > 0 && mutant.Is(mutant.ReadFromOldRound) {
		q.rounds[0].reads = append(q.rounds[0].reads, rd)
		return
	}
	r.reads.pacer.Arrived(r.now)
	r.reads.waiting = append(r.reads.waiting, rd)
}

// askReads begins a round for the reads that wait, or repeats an unanswered one.
func (r *Replica) askReads() {
	q := &r.reads
	for mutant.Is(mutant.LateRoundIgnored) && len(q.rounds) > 0 && r.now-q.rounds[0].began > readRetryNanos {
		q.waiting = append(q.rounds[0].reads, q.waiting...)
		q.rounds = q.rounds[1:]
	}
	begin := len(q.waiting) > 0 && len(q.rounds) < roundsMax && r.now >= q.due()
	repeat := len(q.rounds) > 0 && r.now >= q.repeatAt
	if !begin && !repeat {
		return
	}
	if mutant.Is(mutant.ReadWithoutQuorum) && r.role.Leading ||
		mutant.Is(mutant.ReadBeforeOwnTerm) && r.role.Leading && r.applied.term != r.role.Term {
		r.effects.Reads = append(r.effects.Reads, ReleasedReads{r.Commit(), q.waiting})
		q.waiting = nil
		return
	}
	if r.role.Leader == 0 || r.role.Leading && r.applied.term != r.role.Term {
		return
	}
	if begin {
		q.pacer.Started(len(q.waiting), r.now)
		q.rounds = append(q.rounds, round{number: q.next, began: r.now, reads: q.waiting})
		q.waiting = nil
	}
	question := binary.BigEndian.AppendUint64(make([]byte, 0, questionBytes+1), q.next)
	q.next++
	q.repeatAt = r.now + readRetryNanos
	if r.cfg.Replaced {
		question = append(question, 0)
	}
	r.hedge.armed = r.role.Leading
	r.rn.ReadIndex(question)
}

// MissingReads is the number of further reads that would start the next quorum round before Wake.
// It is 0 unless that round waits for the clients of the previous one.
func (r *Replica) MissingReads() int {
	if len(r.reads.rounds) > 0 {
		return 0
	}
	return r.reads.pacer.Missing(len(r.reads.waiting), r.now)
}

// questionBytes is the length of the question as of which index a node may read. One
// that was replaced adds a byte: it may have voted for somebody and not know it.
const questionBytes = 8

// confirm answers a follower's question at once, where raft would have its heartbeats
// answered first. When the follower sent it, after its reads had come, it had not
// voted for a later leader than this one, and this node has not until now. Where the
// two are a majority, there was no such leader, and nobody has written what this
// node does not know of.
//
// A leader that votes alone does not answer before it has applied an entry of its term.
// Raft would, with the commit index of before, which may be behind. The follower asks
// again.
func (r *Replica) confirm(m *raftpb.Message) bool {
	st := r.rn.BasicStatus()
	if st.RaftState == raft.StateLeader && r.applied.term != st.GetTerm() && len(r.voters) == 1 {
		return true
	}
	if st.RaftState != raft.StateLeader || r.applied.term != st.GetTerm() ||
		!slices.Contains(r.voters, m.GetFrom()) || len(m.GetEntries()) != 1 || len(m.GetEntries()[0].GetData()) != questionBytes ||
		len(r.voters) > 3 && !mutant.Is(mutant.QuestionIsQuorum) {
		return false
	}
	if notice := r.notices.take(m.GetFrom()); notice != nil {
		r.effects.Send = append(r.effects.Send, notice) // it reads when it has applied what is committed
	}
	term, commit := st.GetTerm(), st.GetCommit()
	r.effects.Send = append(r.effects.Send, &raftpb.Message{
		Type: raftpb.MsgReadIndexResp.Enum(), From: &r.cfg.ID, To: m.From, Term: &term, Index: &commit, Entries: m.GetEntries(),
	})
	return true
}

// releaseReads answers the round that a read state belongs to, and the rounds before it, whose
// reads had arrived when it began.
func (r *Replica) releaseReads(rs raft.ReadState) {
	if len(rs.RequestCtx) < questionBytes {
		return
	}
	number := binary.BigEndian.Uint64(rs.RequestCtx)
	q := &r.reads
	i := q.answeredBy(number) - 1
	if i < 0 {
		return
	}
	for _, rd := range q.rounds[:i+1] {
		r.effects.Reads = append(r.effects.Reads, ReleasedReads{rs.Index, rd.reads})
	}
	last := q.rounds[i]
	q.pacer.Completed(r.now-last.began, r.now)
	if q.rounds = slices.Delete(q.rounds, 0, i+1); len(q.rounds) > 0 {
		r.hedge.due = q.rounds[0].began + r.cfg.Tuning.NoticeDelay
		return
	}
	r.hedge.held = nil
	q.pacer.Drained(len(last.reads), len(q.waiting), r.now, 0)
}

// answeredBy returns how many of the open rounds began no later than the round with a number. That is
// 0 for a number from before a restart. Numbers may wrap around, so it compares how long ago they were used.
func (q *reads) answeredBy(number uint64) (count int) {
	age := q.next - number
	for age > 0 && count < len(q.rounds) && q.next-q.rounds[count].number >= age {
		count++
	}
	return count
}

// refuseBound takes the reads of a leadership that is over out of what was just
// released: the round was confirmed by another leader, or for another term.
func (r *Replica) refuseBound() {
	for i := range r.effects.Reads {
		rel := &r.effects.Reads[i]
		kept := rel.Reads[:0]
		for _, rd := range rel.Reads {
			if rd.Term != 0 && (!r.role.Leading || rd.Term != r.role.Term) {
				r.effects.RefusedReads = append(r.effects.RefusedReads, rd)
			} else {
				kept = append(kept, rd)
			}
		}
		rel.Reads = kept
	}
}

func (r *Replica) expireReads() {
	q := &r.reads
	q.waiting = r.refuseOld(q.waiting)
	for i := range q.rounds {
		q.rounds[i].reads = r.refuseOld(q.rounds[i].reads)
	}
	q.rounds = slices.DeleteFunc(q.rounds, func(rd round) bool { return len(rd.reads) == 0 })
}

func (r *Replica) refuseOld(reads []Read) []Read {
	kept := reads[:0]
	for _, rd := range reads {
		leaderless := r.role.Leader == 0 && r.now-rd.arrived > int64(r.cfg.Tuning.Timing.LeaderWait())
		if rd.Deadline < r.now || leaderless {
			r.effects.RefusedReads = append(r.effects.RefusedReads, rd)
		} else {
			kept = append(kept, rd)
		}
	}
	return kept
}
