package server

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// write proposes the request's command. request.Done answers with the result.
func (s *Server) write(r *request) {
	entry := r.Parsed.Entry
	if limit := r.Parsed.EntryBytesMax(); len(entry) > limit {
		r.Fail(api.Errorf(api.KindTooLarge, "the request takes %d bytes in the log, more than %d: split it", len(entry), limit))
		return
	}
	if err := r.denied(s.Raft.State().Judge); err != nil {
		s.deny(r, err)
		return
	}
	s.Audit.Submitted(&r.Request)
	if len(entry) >= recallBytesMin && r.Parsed.MsgID != "" && s.Raft.Role().Serving {
		s.recallOrPropose(r)
		return
	}
	s.propose(r)
}

// writeIf makes a handler for a command at which older nodes would stop. supported checks the cluster version.
func writeIf(supported func(*mvcc.Published) error) handler {
	return func(s *Server, r *request) {
		if err := supported(s.Raft.State()); err != nil {
			r.Fail(err)
			return
		}
		s.write(r)
	}
}

// recallBytesMin is the size from which a write is worth a lookup of its message id before it is replicated.
const recallBytesMin = 128 << 10

// recallOrPropose answers the repeat of an applied write without a log entry. On a narrow link, a repeat
// often arrives just too late to join its first copy in flight.
func (s *Server) recallOrPropose(r *request) {
	r.keepPlace()
	s.Raft.Recall(r.Parsed.Command, func(res mvcc.Result, found bool, err error) {
		switch {
		case err != nil || !found || res.Omitted:
			s.propose(r)
		case r.current:
			r.Done(res)
		default: // a newer state may have purged a value in the result
			r.current = true
			s.Raft.Read(caughtUp{r, func() { s.recallOrPropose(r) }}, r.deadline)
		}
	})
}

func (s *Server) propose(r *request) {
	p := r.proposal(r.Parsed.Entry, r.deadline, r)
	p.Client, p.MsgID = r.waitsForLeader(), r.Parsed.MsgID
	if r.keepsOrder() {
		r.ticket.InTurn(func() { s.Raft.Propose(p) })
	} else {
		s.Raft.Propose(p)
	}
}

// keepsOrder reports whether the request is a write that no later one of its sender may overtake.
func (r *request) keepsOrder() bool { return r.Parsed.Operation.Ordered && r.Parsed.Command != nil }

// keepPlace must be called before a request that may be a write continues on another goroutine.
func (r *request) keepPlace() {
	if r.keepsOrder() {
		r.ticket.Delay()
	}
}

// waitsForLeader reports whether a node that does not lead may hold the write, or pass it on. A later
// write can overtake it then, so a client can ask for no_leader instead.
func (r *request) waitsForLeader() bool {
	return !slices.Contains(r.Msg.Header[api.HeaderOrdered], "true")
}

// txn serves a transaction that writes nothing as a read.
func (s *Server) txn(r *request) {
	if r.Parsed.Command == nil {
		read((*mvcc.Published).Txn)(s, r)
		return
	}
	s.write(r)
}

// compact answers a physical compaction only when the space can be reused.
func (s *Server) compact(r *request) {
	if ask := r.Parsed.Ask.(*kvpb.CompactRequest); ask.Physical {
		r.later = func(res mvcc.Result) {
			s.Maintenance.AfterRelease(ask.Revision, func() { r.Done(res) })
			time.AfterFunc(time.Duration(r.deadline-s.Raft.Now()), func() { // no effect once it is answered
				r.Fail(api.Errorf(api.KindTimeout, "the compaction has taken effect, but the space has not been reclaimed yet: repeat the request with the same %s to keep waiting", api.HeaderMsgID))
			})
		}
	}
	s.write(r)
}

// defragment frees the space of everything that was compacted before the request. Clients repeat it
// with the returned position until it is done.
func (s *Server) defragment(r *request) {
	upTo := r.Parsed.Ask.(*kvpb.DefragmentRequest).UpTo
	report := func() {
		go func() {
			resp, err := s.Maintenance.Defragment(s.ctx, upTo)
			r.answer(resp, s.Raft.State().Revision, err)
		}()
	}
	begin := func() {
		running := s.Maintenance.PrepareDefragment(report)
		time.AfterFunc(time.Duration(r.deadline-s.Raft.Now())/2, func() { // no effect once it is answered
			r.answer(running, s.Raft.State().Revision, nil)
		})
	}
	s.authorize(r, func() {
		if upTo > 0 {
			report()
			return
		}
		s.Raft.Read(caughtUp{r, func() { go begin() }}, r.deadline)
	})
}
