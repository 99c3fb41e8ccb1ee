package server

import (
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/services/node/wire"
)

// A request gets its stamp from the node that its client is connected to, and keeps it on every further hop. The state
// machine checks the stamp of a write, and request.permit that of a read.

// requestStamp is the stamp of one request.
type requestStamp struct {
	stamp.Stamp
	logged   bool // the cluster version allows it in commands
	ownFloor bool // the client has sent the floor
}

// completeStamp adds what the request's headers say to its stamp. p is not newer than the state that has verified its token.
func (r *request) completeStamp(p *mvcc.Published) {
	if v := r.Msg.Header[stamp.Header]; len(v) > 0 {
		r.stamp.Stamp = r.stamp.Oldest(stamp.Parse(v[0]))
	}
	if r.Parsed.Principal != r.From { // a token, not the connection, says who it is
		r.stamp.AuthRevision = p.Auth.Settings.Revision
	}
	r.stamp.logged = p.Roster.GetVersion() >= roster.Version8
	if v := r.Msg.Header[api.HeaderRequestFloor]; len(v) > 0 && r.Parsed.MsgID != "" && r.stamp.logged {
		r.stamp.Floor, r.stamp.ownFloor = stamp.FromClient(p.Roster.GetUid(), v[0]), true
	}
}

// tellFloor adds the leader's floor to the answer for a client that has sent another.
func (r *request) tellFloor(a wire.Answer, err error) wire.Answer {
	e, _ := errors.AsType[*api.Error](err)
	expired := e != nil && e.Message == mvcc.ErrFloorExpired.Message
	p := r.server.Raft.State()
	floor := r.server.Floor.Of(p)
	if (floor == r.stamp.Floor && !expired) || !r.server.Raft.Role().Serving {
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
	if entry == nil || !r.stamp.logged {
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
