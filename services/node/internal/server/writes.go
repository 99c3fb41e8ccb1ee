package server

import (
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// write proposes the request's command. When the command has been applied, request.Done answers with the result.
func write(r *request) {
	entry := r.Parsed.Entry
	if limit := r.Parsed.EntryBytesMax(); len(entry) > limit {
		r.Fail(api.Errorf(api.KindTooLarge, "the request takes %d bytes in the log, more than %d: split it", len(entry), limit))
		return
	}
	if err := r.denied(r.server.Raft.State().Judge); err != nil {
		deny(r, err)
		return
	}
	r.server.Audit.Submitted(&r.Request)
	if len(entry) >= recallBytesMin && r.Parsed.MsgID != "" && r.server.Raft.Role().Serving {
		recallOrPropose(r)
		return
	}
	propose(r)
}

// recallBytesMin is the size from which the leader looks up a write's message id before it replicates the write.
const recallBytesMin = 128 << 10

// recallOrPropose proposes a large write, unless it is the retry of a write that has been applied. Such a retry gets the
// remembered result, without another log entry. A retry is normally merged with a first attempt that is still being replicated,
// but on a slow link it often arrives just too late for that.
func recallOrPropose(r *request) {
	r.keepPlace()
	r.server.Raft.Recall(r.Parsed.Command, func(res mvcc.Result, found bool, err error) {
		switch {
		case err != nil || !found || res.Omitted:
			propose(r)
		case r.current:
			r.Done(res)
		default: // a newer state may have purged a value that the remembered result contains
			r.catchUp(func() { recallOrPropose(r) })
		}
	})
}

func propose(r *request) {
	p := r.Proposal(r.Parsed.Entry, r.deadline, r)
	p.Client, p.MsgID = true, r.Parsed.MsgID
	if r.keepsOrder() {
		p.Term = r.term
		r.ticket.InTurn(func() { r.server.Raft.Propose(p) })
	} else {
		r.server.Raft.Propose(p)
	}
}

// keepsOrder reports whether the request is a write that its sender's later writes must not overtake. That is known only after
// parsing.
func (r *request) keepsOrder() bool {
	return r.Parsed != nil && r.Parsed.Operation.Ordered && r.Parsed.Command != nil
}

// keepPlace makes the sender's later writes wait until this write has been proposed or answered. It must be called before a
// request that may be a write continues on another goroutine.
func (r *request) keepPlace() {
	if r.keepsOrder() {
		r.ticket.Delay()
	}
}

// txn serves a transaction: as a read if it writes nothing, and otherwise as a write.
func txn(r *request) {
	if r.Parsed.Command == nil {
		read((*mvcc.Published).Txn)(r)
		return
	}
	write(r)
}

// compact proposes a compaction. A physical compaction is answered only when its space can be reused.
func compact(r *request) {
	if ask := r.Parsed.Ask.(*kvpb.CompactRequest); ask.Physical {
		r.later = func(res mvcc.Result) {
			r.server.Maintenance.AfterRelease(ask.Revision, func() { r.Done(res) })
			time.AfterFunc(time.Duration(r.deadline-r.server.Raft.Now()), func() { // no effect if the request is answered
				r.Fail(api.Errorf(api.KindTimeout, "the compaction has taken effect, but the space has not been reclaimed yet: repeat the request with the same %s to keep waiting", api.HeaderMsgID))
			})
		}
	}
	write(r)
}

// defragment frees the space of everything that was compacted before the request. That can take longer than the timeout of a
// request. So the reply has a position (UpTo), with which the client repeats the request until the work is done.
func defragment(r *request) {
	upTo := r.Parsed.Ask.(*kvpb.DefragmentRequest).UpTo
	report := func() {
		go func() {
			resp, err := r.server.Maintenance.Defragment(r.server.ctx, upTo)
			r.answer(resp, r.server.Raft.State().Revision, err)
		}()
	}
	begin := func() {
		running := r.server.Maintenance.PrepareDefragment(report)
		time.AfterFunc(time.Duration(r.deadline-r.server.Raft.Now())/2, func() { // no effect if the request is answered
			r.answer(running, r.server.Raft.State().Revision, nil)
		})
	}
	whenPermitted(r, func() {
		if upTo > 0 {
			report()
			return
		}
		r.catchUp(func() { whenPermitted(r, func() { go begin() }) })
	})
}
