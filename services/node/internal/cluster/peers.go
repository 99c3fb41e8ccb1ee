package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The subjects of calls between members, on the peer bus.
const (
	SubjectHello   = "hello"
	SubjectDigest  = "digest"
	SubjectApplied = "applied"
	SubjectReady   = "ready"
)

// Peers is the connection to the other members.
type Peers struct {
	*natsbus.PeerBus
	view *View
}

// Call sends a request to one member and decodes its reply, both as JSON.
func (p *Peers) Call[Reply any](ctx context.Context, id uint64, subject string, request any) (reply Reply, err error) {
	m, err := p.Forward(ctx, id, subject, nil, encode(request))
	if err == nil {
		err = json.Unmarshal(m.Data, &reply)
	}
	return reply, err
}

// Broadcast calls all other members, and returns the replies that arrive within each one's CallTimeout.
func (p *Peers) Broadcast[Reply any](ctx context.Context, subject string, request any) map[uint64]Reply {
	var mu sync.Mutex
	var wg sync.WaitGroup
	replies := map[uint64]Reply{}
	for _, other := range p.view.Others() {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, p.CallTimeout(other.Id))
			defer cancel()
			if reply, err := p.Call[Reply](ctx, other.Id, subject, request); err == nil {
				mu.Lock()
				defer mu.Unlock()
				replies[other.Id] = reply
			}
		})
	}
	wg.Wait()
	return replies
}

// Respond answers a Call. If the reply is lost, the caller times out.
func Respond(m *nats.Msg, reply any) { _ = m.Respond(encode(reply)) }

func encode(v any) []byte {
	body, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot happen: the messages have only numbers and strings
	}
	return body
}

// MemberRequest sends a request of the public membership API to the leader.
func (p *Peers) MemberRequest(ctx context.Context, leader uint64, subject string, request proto.Message) (*kvpb.MembersResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, p.view.Options.Timing.Request())
	defer cancel()
	body, err := proto.Marshal(request)
	if err != nil {
		return nil, err
	}
	m, err := p.Forward(ctx, leader, natsbus.As(auth.System)+subject, nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, body)
	if err != nil {
		return nil, api.Errorf(api.KindTimeout, "the leader does not respond: %v", err)
	}
	if e := api.ParseError(m.Header, m.Data); e != nil {
		return nil, e
	}
	resp := &kvpb.MembersResponse{}
	return resp, proto.Unmarshal(m.Data, resp)
}

// Members describes the members of a roster as this node sees them.
func (p *Peers) Members(r *command.Roster, leader uint64) (all []*kvpb.Member) {
	for _, m := range r.Members {
		all = append(all, &kvpb.Member{
			Name: m.Name, Id: m.Id, PeerAddress: m.PeerAddress, RouteAddress: m.RouteAddress, ClientAddress: listedClientAddress(r, m),
			Leader:    m.Id == leader,
			Learner:   !IsVoter(r, m.Id),
			Standby:   roster.IsStandby(r, m.Id),
			Reachable: m.Id == p.view.NodeID || p.Reachable(m.Id),
			Trouble:   p.Trouble(m.Id),
		})
	}
	slices.SortFunc(all, func(a, b *kvpb.Member) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// listedClientAddress returns a member's client address, or "" for a standby, which clients must not discover. The roster can
// have a standby's address if the standby has ever run release 0.5.0, or if an operator has set one.
func listedClientAddress(r *command.Roster, m *command.Member) string {
	if roster.IsStandby(r, m.Id) {
		return ""
	}
	return m.ClientAddress
}
