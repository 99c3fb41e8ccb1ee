package replica

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Config describes a replica.
type Config struct {
	ID uint64
	// Nonce differs on every start of a node: it keeps the answers to an
	// earlier life's reads and the entries it proposed apart from this one's.
	Nonce uint64
	Log   store.Log
	// Applied is the index as of which the state machine was opened, Conf the members as
	// of it; nil: those that the log began with.
	Applied uint64
	Conf    *raftpb.ConfState
	// Replaced: the node has lost an earlier log of its own, and with it votes
	// and entries that it had confirmed. It listens to no term below MinTerm: that
	// of a leader which was elected without it and knows nothing of its earlier log.
	// Whatever the node had confirmed is in every log that has an entry of that
	// term or a later one. So until Vouch it votes only for such a log, and stands
	// for election only with one.
	Replaced bool
	// MinTerm is also the last term in which the node gives no vote, since it
	// may have given one before.
	MinTerm uint64
	// Priority makes a leader with a lower one hand over to this node: see SetFitness.
	Priority uint64
	// Rand draws a random number; it need not be secret.
	Rand func() uint64
	// WallClock is this machine's time in nanoseconds since 1970: see Time.
	WallClock func() int64
	// DiskBusy tells since when the disk has been at the write of the log that is under
	// way, 0 for none. Without it, each append counts from when it was handed out.
	DiskBusy func() int64
	Logger   raft.Logger
	Tuning   Tuning
}

// Replica is one node's consensus. See the package's documentation.
type Replica struct {
	cfg    Config
	rn     *raft.RawNode
	conf   *raftpb.ConfState // as of the last applied entry
	voters []uint64          // of conf
	// changing: a change of members was proposed in this term and is not applied.
	changing bool

	now         int64
	nextTick    int64
	silence     int     // ticks since a leader of this term was heard
	leaderHeard int64   // when that was, or when the replica started
	beat        int     // of a leader: ticks since its last heartbeat
	applied     entryID // last entry whose effects are readable
	lastTerm    uint64  // of the last entry in the log, written or not
	lastIndex   uint64  // likewise
	votingUntil int64   // see voted
	yieldedTerm uint64  // see yields

	clock    clusterClock
	clockOff bool // the last Time was far from WallClock

	proposals  proposals
	notices    notices
	reads      reads
	hedge      hedge
	catchUp    catchUp
	disk       disk
	quorum     quorum
	campaign   campaign
	settling   confChangeBarrier
	invitation pendingTransfer
	holds      logHolds
	candidacy  candidacy
	succession succession
	commitMark commitMark
	reports    reports
	unanswered unanswered
	sending    *raftpb.Message // the snapshot under way to a follower
	offered    bool            // raft has asked for one since the last Ready

	sendingSince int64
	backoffs     []snapshotBackoff
	appliedBy    map[uint64]uint64 // see Follower.Applied

	role    Role
	effects Effects
}

type entryID struct{ index, term uint64 }

// New starts a replica at a time. It fails where the log cannot be read or does
// not know the node.
func New(cfg Config, now int64) (*Replica, error) {
	hard, conf, err := cfg.Log.InitialState()
	if err != nil {
		return nil, fmt.Errorf("replica: reading the log: %w", err)
	}
	cfg.Tuning = cfg.Tuning.filled()
	if cfg.Conf != nil && !mutant.Is(mutant.ConfOfTheLog) {
		conf = cfg.Conf
	}
	r := &Replica{cfg: cfg, now: now, leaderHeard: now, nextTick: now + TickNanos, appliedBy: map[uint64]uint64{}, unanswered: unanswered{}}
	r.proposals = newProposals(cfg)
	r.reads = newReads(cfg)
	r.succession.offers = map[uint64]offer{}
	r.configure(conf)
	term, err := cfg.Log.Term(cfg.Applied)
	if err != nil {
		return nil, fmt.Errorf("replica: term of the applied index %d: %w", cfg.Applied, err)
	}
	r.applied = entryID{cfg.Applied, term}
	first, err := cfg.Log.FirstIndex()
	if err != nil {
		return nil, fmt.Errorf("replica: reading the log: %w", err)
	}
	if commit := max(hard.GetCommit(), first-1); commit < cfg.Applied {
		return nil, fmt.Errorf("replica: the state is at index %d, beyond the commit index %d of the log", cfg.Applied, commit)
	}
	r.rn, err = raft.NewRawNode(&raft.Config{
		ID:                        cfg.ID,
		ElectionTick:              cfg.Tuning.ElectionTicks,
		HeartbeatTick:             cfg.Tuning.HeartbeatTicks,
		Storage:                   snapshotOffer{cfg.Log, r},
		Applied:                   cfg.Applied,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             cfg.Tuning.MessageBytes,
		MaxCommittedSizePerReady:  cfg.Tuning.ApplyBytes,
		MaxUncommittedEntriesSize: cfg.Tuning.UncommittedBytes,
		MaxInflightMsgs:           cfg.Tuning.InflightMessages,
		MaxInflightBytes:          cfg.Tuning.InflightBytes,
		CheckQuorum:               true,
		PreVote:                   true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		Logger:                    cfg.Logger,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
	})
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	r.disk.hard = hard
	last, err := cfg.Log.LastIndex()
	if err == nil {
		r.lastTerm, err = cfg.Log.Term(last)
	}
	if err != nil {
		return nil, fmt.Errorf("replica: reading the log: %w", err)
	}
	r.lastIndex, r.reports.due = last, now+startDelay
	r.settling = confChangeBarrier{known: hard.GetCommit(), first: hard.GetCommit() + 1, last: last}
	if !r.behind() {
		r.campaign = campaign{next: now + startDelay + r.rank(0)*campaignStep, until: now + startDelay + campaignFor, rank: r.rank(0)}
	}
	return r, nil
}

// Advance moves time forward to now; going back does nothing. After a pause the
// clock does not catch up: only ticks that may be spared count, or one that is late.
func (r *Replica) Advance(now int64) {
	if now <= r.now {
		return
	}
	r.now = now
	r.checkDisk()
	r.sendNotices()
	r.sendHedge()
	r.stepDeferredAcks()
	r.maybeCampaign()
	if now < r.nextTick {
		return
	}
	ticks := min((now-r.nextTick)/TickNanos+1, r.spare())
	for range ticks {
		r.tick()
	}
	r.nextTick = max(r.nextTick+ticks*TickNanos, now+TickNanos/2)
	r.expire()
}

func (r *Replica) tick() {
	if r.awaitsVotes() {
		return
	}
	if r.checkLeader(); r.behind() {
		return
	}
	r.beat = (r.beat + 1) % r.cfg.Tuning.HeartbeatTicks
	r.hedge.forget() // latencies and members change
	r.announceHold()
	r.retrySnapshots()
	r.tickRaft()
	if r.beat == 0 {
		r.commitMark = commitMark{older: r.commitMark.newer, newer: r.Commit()}
	}
}

// spare is how many ticks may pass at once. With nothing under way only a leader's
// next heartbeat wakes a node, and a follower its leader's, or the lack of them.
func (r *Replica) spare() int64 {
	q := &r.proposals
	switch waiting := len(q.waiting) + len(q.proposed) + len(r.reads.waiting) + len(r.reads.rounds); {
	case waiting > 0, r.disk.outstanding > 0, r.campaign.next != 0, r.cfg.Replaced, r.role.Leader == 0:
		return 1
	case r.role.Leading:
		return int64(r.cfg.Tuning.HeartbeatTicks - r.beat)
	}
	return int64(min(spareTicks, r.cfg.Tuning.ElectionTicks-r.silence))
}

// Wake is when Advance is due again.
func (r *Replica) Wake() int64 {
	if len(r.catchUp.acks) > 0 {
		return r.now + 1
	}
	at := min(r.nextTick+(r.spare()-1)*TickNanos, r.reports.due)
	if r.campaign.next != 0 && r.disk.outstanding == 0 {
		at = min(at, max(r.campaign.next, r.votingUntil))
	}
	if len(r.notices.held) > 0 {
		at = min(at, r.notices.due)
	}
	if r.hedge.held != nil {
		at = min(at, r.hedge.due)
	}
	// Even if nothing waits here: the owner may have some that it keeps to itself.
	proposals, _ := r.Busy()
	if due := r.proposals.due(); due != 0 && (proposals > 0 || len(r.proposals.waiting) > 0) && r.disk.outstanding == 0 && r.room() {
		at = min(at, due)
	}
	if due := r.reads.due(); due > r.now {
		at = min(at, due)
	}
	return at
}

// Busy reports how many proposals, and whether reads, that come in now would only
// wait for what is under way: their owner need not hurry to bring them. What they
// wait for ends with a message or an append, or with the next Wake, or is not worth
// more than Patience.
func (r *Replica) Busy() (proposals int, reads bool) {
	q := &r.proposals
	proposals = q.pacer.Missing(len(q.waiting)+1, r.now)
	if len(q.proposed) > 0 && (r.disk.outstanding > 0 || r.now < q.due()) {
		proposals = math.MaxInt
	}
	return proposals, len(r.reads.rounds) > 0 && r.now < r.reads.due()
}

// Receive takes messages from a peer. Messages that claim another sender or
// that have no business on the network are dropped. It may change the messages.
func (r *Replica) Receive(from uint64, msgs []*raftpb.Message) {
	for _, m := range msgs {
		t := m.GetType()
		if t == msgReport { // also from a node that does not follow this one
			r.reports.Receive(from, m.GetContext(), r.now)
			continue
		}
		r.quorum.heard(from, r.now)
		if m.GetFrom() != from || m.GetTo() != r.cfg.ID || raft.IsLocalMsg(t) ||
			t == raftpb.MsgProp || t == raftpb.MsgSnap || r.deaf(m) {
			continue
		}
		r.readPiggyback(m)
		r.noteResponse(m)
		if (t == raftpb.MsgHeartbeat || t == raftpb.MsgApp) && m.GetTerm() >= r.role.Term {
			r.silence, r.leaderHeard = 0, r.now
		}
		if t == raftpb.MsgApp {
			// An append commits only up to its own index. One that commits nothing asks for a lost acknowledgement.
			r.notices.received = len(m.GetEntries()) == 0 && min(m.GetCommit(), m.GetIndex()) > r.Commit()
		}
		switch {
		case r.deferAck(m), r.yields(m):
		case t == raftpb.MsgTimeoutNow:
			r.invited(m)
		case t == raftpb.MsgHeartbeatResp:
			r.stepHeartbeatResponse(m)
		case t != raftpb.MsgReadIndex || !r.confirm(m):
			r.step(m)
		}
	}
}

// deaf tells the messages that a node which was replaced does not listen to.
func (r *Replica) deaf(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgVote:
		return m.GetTerm() <= r.cfg.MinTerm || r.cfg.Replaced && m.GetLogTerm() < r.cfg.MinTerm
	case raftpb.MsgPreVote:
		return r.cfg.Replaced && m.GetLogTerm() < r.cfg.MinTerm
	case raftpb.MsgTimeoutNow:
		return r.behind()
	}
	return r.cfg.Replaced && m.GetTerm() < r.cfg.MinTerm
}

// behind: the log may lack what the node had confirmed before it was replaced.
func (r *Replica) behind() bool { return r.cfg.Replaced && r.lastTerm < r.cfg.MinTerm }

// Vouch ends the state of a replaced node: it has again all that it may have
// confirmed in its earlier life, because it has applied what a leader elected
// without it had committed after it came back.
func (r *Replica) Vouch() { r.cfg.Replaced, r.cfg.MinTerm = false, r.role.Term }

// Unreachable tells that messages to a peer were dropped.
func (r *Replica) Unreachable(id uint64) { r.rn.ReportUnreachable(id) }

// Appended tells that t is durable.
func (r *Replica) Appended(t *AppendTask) {
	if t.Sync {
		r.disk.done(r.now-t.began, r.now)
		if t.Snapshot == nil {
			r.reports.Synced(r.now - t.began)
		}
		r.settle(t.Hard.GetCommit())
	}
	if t.Snapshot != nil {
		r.applied = entryID{t.Snapshot.GetIndex(), t.Snapshot.GetTerm()}
		r.proposals.applied(r.applied.index)
	}
	for _, m := range t.local {
		r.step(m)
	}
}

// Applied tells that the effects of t are readable.
func (r *Replica) Applied(t *ApplyTask) {
	last := t.Entries[len(t.Entries)-1].Entry
	if last.GetIndex() > r.applied.index {
		r.applied = entryID{last.GetIndex(), last.GetTerm()}
	}
	r.proposals.applied(r.applied.index)
	r.change(t) // before raft hears that it is applied: a node may campaign from then on
	for _, m := range t.response {
		r.step(m)
	}
	r.follow()
}

// step hands a message to raft. Errors tell that raft had no use for it.
func (r *Replica) step(m *raftpb.Message) {
	r.unanswered.received(m)
	err := r.rn.Step(m)
	if err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) && !errors.Is(err, raft.ErrProposalDropped) {
		r.cfg.Logger.Warningf("dropped %s from %x: %v", m.GetType(), m.GetFrom(), err)
	}
}

// Effects returns what is to be done since the last call and forgets it.
func (r *Replica) Effects() Effects {
	r.report() // after the inputs of the step: a node that was paused has heard its peers by now
	r.updateRole()
	r.propose()
	r.askReads()
	r.effects.Apply = r.settling.release()
	for r.effects.Apply == nil && r.rn.HasReady() {
		r.take(r.rn.Ready())
		if r.effects.Append != nil || r.effects.Apply != nil {
			break // one of each a step: they are handed out in order
		}
	}
	r.propose()  // what waited for the entries that are committed
	r.askReads() // and for the round that is back
	r.updateRole()
	r.refuseBound()
	r.expediteRenewals()
	e := r.effects
	r.effects = Effects{}
	return e
}

// Pending reports whether another call of Effects has something to tell already.
func (r *Replica) Pending() bool { return r.rn.HasReady() }

// take sorts the messages of a Ready into effects.
func (r *Replica) take(rd raft.Ready) {
	r.offered = false
	for _, rs := range rd.ReadStates {
		r.releaseReads(rs)
	}
	for _, m := range rd.Messages {
		switch {
		case m.GetTo() == raft.LocalAppendThread:
			r.takeAppend(m)
		case m.GetTo() == raft.LocalApplyThread:
			r.takeApply(m)
		case m.GetType() == raftpb.MsgSnap:
			r.sending, r.sendingSince = m, r.now
			r.backoffOf(m.GetTo()).due = 0 // raft forgets a failure with its term
			r.effects.Snapshots = append(r.effects.Snapshots, m)
		default:
			r.unanswered.sending(m)
			m.Commit = r.settling.discreet(m.Commit)
			r.addPiggyback(m)
			r.post(m)
		}
	}
}

func (r *Replica) takeAppend(m *raftpb.Message) {
	t := &AppendTask{Entries: m.GetEntries(), Sync: len(m.GetEntries()) > 0 || m.Snapshot != nil, began: r.now}
	if m.Snapshot != nil {
		t.Snapshot = m.GetSnapshot().GetMetadata()
		r.lastIndex, r.lastTerm = t.Snapshot.GetIndex(), t.Snapshot.GetTerm()
		r.configure(t.Snapshot.GetConfState())
		r.effects.Apply = r.settling.drop() // before the state is exchanged
	}
	for _, e := range t.Entries {
		r.lastIndex, r.lastTerm = e.GetIndex(), e.GetTerm()
		r.settling.append(e)
		r.catchUp.appended += len(e.GetData())
	}
	if m.Term != nil {
		t.Hard = &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
		t.Sync = t.Sync || r.settling.covers(m.GetCommit()) || raft.MustSync(t.Hard, r.disk.hard, 0) && !mutant.Is(mutant.VoteNotSynced)
		r.disk.hard = t.Hard
	}
	for _, resp := range m.GetResponses() {
		r.voted(resp)
		if resp.GetTo() == r.cfg.ID {
			t.local = append(t.local, resp)
		} else if !r.notices.redundant(resp) {
			r.addPiggyback(resp)
			t.Remote = append(t.Remote, resp)
		}
	}
	if mutant.Is(mutant.AckBeforeSync) {
		r.effects.Send, t.Remote = append(r.effects.Send, t.Remote...), nil
	}
	if t.Sync {
		r.disk.begin(r.now)
	}
	r.effects.Append = t
}

func (r *Replica) takeApply(m *raftpb.Message) {
	t := &ApplyTask{Entries: make([]Committed, len(m.GetEntries())), response: m.GetResponses()}
	for i, e := range m.GetEntries() {
		t.Entries[i] = r.proposals.committed(e, r.now)
	}
	r.effects.Expired = append(r.effects.Expired, r.proposals.takeLost()...)
	r.effects.Apply = r.settling.take(t)
}

// updateRole works out what this node may answer now.
func (r *Replica) updateRole() {
	st := r.rn.BasicStatus()
	role := Role{Term: st.GetTerm(), Leader: st.Lead, Leading: st.RaftState == raft.StateLeader}
	if role.Leading && !r.role.Leading {
		r.quorum.restart(r.now)
		r.beat = 0
		// Raft deposes a leader that hears nobody for an election timeout, and answers to appends wait for disks.
		r.sendHeartbeats(role.Term)
	}
	role.Serving = role.Leading && r.applied.term == role.Term &&
		st.LeadTransferee == 0 && r.now-r.quorum.lastHeard(r.now) <= r.quorumSilence()
	if role.Leader != r.role.Leader {
		r.reads.repeatAt = r.now
		if role.Leader != 0 {
			r.votingUntil = 0
		}
	}
	if role != r.role {
		r.changing = r.changing && role.Term == r.role.Term
		r.role = role
		r.effects.Role = new(role)
	}
}

// Commit is the index up to which the log is known to be committed.
func (r *Replica) Commit() uint64 { return r.rn.BasicStatus().GetCommit() }
