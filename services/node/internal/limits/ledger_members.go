package limits

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// SubjectClients is where members ask each other about their clients, from cluster version 6 on.
const SubjectClients = "clients"

// memberCall is a request from one member to another. It asks to close a connection if Close is set, and otherwise asks for a Sample of
// the clients.
type memberCall struct {
	User    string          `json:",omitempty"` // limits the sample to one user
	Plain   bool            `json:",omitempty"` // limits it to the connections without TLS
	Refused *kvpb.RootLogin `json:",omitempty"` // limits it to the connections that could not log in
	Close   string          `json:",omitempty"` // the id of the connection
	Timeout time.Duration   `json:",omitempty"` // how long to wait for a gateway to close it, or for the checks of passwords
}

// memberReply answers a call.
type memberReply struct {
	Sample Sample
	Err    *api.Error `json:",omitempty"` // why the connection was not closed

	// The calling member sets these fields. If lost is set, the called member did not answer, and Sample and Err are empty.
	member string
	lost   bool
}

// Members asks all members about their clients. It needs neither a leader nor a quorum.
type Members struct {
	*Ledger
	View  *cluster.View
	Peers *cluster.Peers
	// Credentials returns what a connection to this node has presented, and whether it is still open.
	Credentials func(id uint64) (natsbus.Credentials, bool)
	// Preview returns a function that checks credentials as if authentication were enabled.
	Preview func(context.Context, *kvpb.RootLogin) func(natsbus.Credentials) error
}

// List returns the costs of the clients of all members. The response names the members that did not
// answer before ctx ended.
func (m Members) List(ctx context.Context, ask *kvpb.ClientsRequest) *kvpb.ClientsResponse {
	var samples []Sample
	var unanswered []string
	deadline, _ := ctx.Deadline()
	checks := time.Until(deadline) * 3 / 4 // the rest is for the replies
	replies, n := m.ask(ctx, memberCall{User: ask.User, Plain: ask.Plain, Refused: ask.Refused, Timeout: checks}, m.View.Others())
	for range n {
		r := <-replies
		if r.lost {
			unanswered = append(unanswered, r.member)
		} else {
			samples = append(samples, r.Sample)
		}
	}
	resp := m.Merge(ask, samples)
	resp.Unanswered = slices.Sorted(slices.Values(unanswered))
	return resp
}

// Close closes a connection of any member or etcd gateway. The id of a member's connection names that member. A gateway may
// report to any member, so all members are asked to close a gateway's connection.
func (m Members) Close(ctx context.Context, id string) error {
	host, _, _ := usage.SplitID(id) // the id was validated when the request was parsed
	others := slices.DeleteFunc(m.View.Others(), func(o *command.Member) bool {
		return o.Name != strings.TrimSuffix(host, usage.ConsumerSuffix) && !strings.HasSuffix(host, usage.GatewaySuffix)
	})
	deadline, _ := ctx.Deadline()
	replies, n := m.ask(ctx, memberCall{Close: id, Timeout: time.Until(deadline)}, others)
	err := errNoConnection(id)
	for range n {
		r := <-replies
		switch {
		case r.lost:
			err = api.Errorf(api.KindTimeout, "%s did not answer, so the connection may still be open", r.member)
		case r.Err == nil:
			return nil
		case r.Err.Kind != api.KindNotFound:
			err = r.Err
		}
	}
	return err
}

// ask sends a call to this member and to the members in others, concurrently. The channel gets exactly n replies. It has room for
// all of them, so the caller may stop reading.
func (m Members) ask(ctx context.Context, c memberCall, others []*command.Member) (replies chan memberReply, n int) {
	replies, n = make(chan memberReply, len(others)+1), 1
	go func() { replies <- m.answer(ctx, c) }()
	for _, other := range others {
		if other.Name == "" { // the member has been added, but has not started yet
			continue
		}
		n++
		go func() {
			r, err := m.Peers.Call[memberReply](ctx, other.Id, SubjectClients, c)
			r.member, r.lost = other.Name, err != nil
			replies <- r
		}()
	}
	return replies, n
}

func (m Members) answer(ctx context.Context, c memberCall) (r memberReply) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if c.Close != "" {
		errors.As(m.Disconnect(ctx, c.Close), &r.Err)
		return r
	}
	all := m.Sample()
	if c.Plain {
		all.Connections = withoutTLS(all.Connections)
	}
	if c.Refused != nil {
		all.Connections = m.refused(ctx, all.Connections, c.Refused)
	}
	return memberReply{Sample: all.costliest(c.User)}
}

// Answer answers the call of another member. It blocks for as long as the call takes.
func (m Members) Answer(ctx context.Context, msg *nats.Msg) {
	var c memberCall
	if json.Unmarshal(msg.Data, &c) != nil {
		return
	}
	cluster.Respond(msg, m.answer(ctx, c))
}
