package server

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/services/node/internal/stamper"
	"github.com/kvorum/kvorum/services/node/wire"
)

// A request gets its stamp from the node that its client is connected to, and keeps it on every further hop. The state
// machine checks the stamp of a write, and request.permit that of a read.

// Stamp returns the stamp of a request that one of this node's clients sends now.
func (s *Server) Stamp() stamp.Stamp { return s.stamper.Stamp() }

// Enforced implements authn.Observer.
func (s *Server) Enforced(revision uint64) { s.stamper.Enforced(revision) }

// KeepStamp keeps the stamp current until the server stops. nc belongs to the internal account.
func (s *Server) KeepStamp(nc *nats.Conn) {
	if err := s.stamper.Run(s.ctx, nc, newSchedule().Interval()); err != nil {
		s.Fail(err)
	}
}

// AwaitStamp waits a moment for the first stamp from a leader.
func (s *Server) AwaitStamp(ctx context.Context) { s.stamper.AwaitLeader(ctx) }

func (s *Server) restamp() {
	if err := s.router.Restamp(); err != nil {
		s.Fail(err)
	}
}

// floorOf returns the floor that a leader with this state announces.
func (s *Server) floorOf(p *mvcc.Published) uint64 { return max(s.floor.Load(), p.OldestFloor()) }

// ServeFloor implements routing.Handler.
func (s *Server) ServeFloor(m *nats.Msg) {
	p := s.Raft.State()
	body, _ := json.Marshal(stamper.Reply{Floor: s.floorOf(p), Oldest: p.OldestFloor(), AuthEpoch: s.Users.Epoch()}) // only numbers
	_ = m.Respond(body)                                                                                              // the node asks again
}

// ServeUsers implements routing.Handler.
func (s *Server) ServeUsers(m *nats.Msg) {
	if err := s.Users.Answer(m); err != nil {
		s.Log.Warn("cannot send the users to a node that lags", "error", err)
	}
}

// completeStamp adds what the request's headers say to its stamp. p is not newer than the state that has verified its token.
func (s *Server) completeStamp(r *request, p *mvcc.Published) {
	if v := r.Msg.Header[stamp.Header]; len(v) > 0 {
		r.stamp = r.stamp.Oldest(stamp.Parse(v[0]))
	}
	if r.Parsed.Principal != r.From { // a token, not the connection, says who it is
		r.stamp.AuthRevision = p.Auth.Settings.Revision
	}
	r.logsStamp = p.Roster.GetVersion() >= roster.Version8
	if v := r.Msg.Header[api.HeaderRequestFloor]; len(v) > 0 && r.Parsed.MsgID != "" && r.logsStamp {
		r.stamp.Floor, r.ownFloor = stamp.FromClient(p.Roster.GetUid(), v[0]), true
	}
}

// asksForFloor answers a write whose client has no usable floor, as after an idle time, and reports whether it has. The
// client sends the write again at once, so this attempt takes no log entry, and is neither counted nor logged.
func (s *Server) asksForFloor(r *request) bool {
	writes := r.Parsed.Command != nil || r.Msg.Subject == api.SubjectAuthChange
	if !r.ownFloor || !writes || s.Raft.State().CoversFloor(r.stamp.Floor) || !s.Raft.Role().Serving {
		return false
	}
	r.uncounted = true
	r.Fail(mvcc.ErrFloorExpired)
	return true
}

// tellFloor adds the leader's floor to the answer for a client that has sent another.
func (s *Server) tellFloor(r *request, a wire.Answer, err error) wire.Answer {
	e, _ := errors.AsType[*api.Error](err)
	expired := e != nil && e.Message == mvcc.ErrFloorExpired.Message
	p := s.Raft.State()
	floor := s.floorOf(p)
	if floor == r.stamp.Floor && !expired || !s.Raft.Role().Serving {
		return a
	}
	if a.Header == nil {
		a.Header = nats.Header{}
	}
	a.Header[api.HeaderFloor] = []string{stamp.ForClient(p.Roster.GetUid(), floor)}
	if expired {
		a.Header[api.HeaderFloorExpired] = []string{strconv.FormatInt(time.Now().UnixMilli(), 10)}
	}
	return a
}

// stamped returns an encoded command of the request with the parts of the stamp that apply to it.
func (r *request) stamped(entry []byte) []byte {
	if entry == nil || !r.logsStamp {
		return entry
	}
	s := r.stamp
	if r.Parsed.MsgID == "" && r.Parsed.Command.GetBucketWrite().GetDuplicateId() == nil {
		s.Floor = 0
	}
	if r.Parsed.Principal == "" {
		s.AuthRevision = 0
	}
	return command.AppendStamp(entry, s.Floor, s.AuthRevision)
}
