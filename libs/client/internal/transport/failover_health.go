package transport

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// nodeTimeout bounds a status request to the connected node.
	nodeTimeout = 2 * time.Second
	// leaderTimeout is how much longer the leader may take to answer a status request than the connected node took.
	leaderTimeout = 400 * time.Millisecond
)

// nodeHealth is what a connection's node can do for its clients.
type nodeHealth int

const (
	healthUnknown    nodeHealth = iota // the server is not a node, or does not answer
	healthServing                      // a working leader can be reached through the node
	healthLeaderless                   // no leader can be reached through the node, perhaps only during an election
	healthMinority                     // the node has no leader, and no contact with a majority
)

// checkHealth finds the health of the node that nc is connected to. It needs no permissions.
func checkHealth(ctx context.Context, nc *nats.Conn) nodeHealth {
	if nc.ConnectedClusterName() == "" {
		return healthUnknown
	}
	began := time.Now()
	node := askStatus(ctx, nc, nc.ConnectedServerName(), nodeTimeout)
	switch {
	case node == nil:
		return healthUnknown
	case !hasLeader(node) && !reachesMajority(node):
		return healthMinority
	case !hasLeader(node):
		return healthLeaderless
	// Ask the leader too: client requests and Raft messages use different connections between nodes, which can fail separately.
	case node.Leader != node.Node && !hasLeader(askStatus(ctx, nc, node.Leader, time.Since(began)+leaderTimeout)):
		return healthLeaderless
	}
	return healthServing
}

// askStatus requests the status of the named node. It returns nil if the request fails.
func askStatus(ctx context.Context, nc *nats.Conn, node string, timeout time.Duration) *kvpb.StatusResponse {
	if api.CheckNodeName(node) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	header := nats.Header{api.HeaderContentType: {api.ContentProtobuf}}
	reply, err := nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: api.SubjectStatus + "." + node, Header: header})
	var s kvpb.StatusResponse
	if err != nil || api.ParseError(reply.Header, reply.Data) != nil || proto.Unmarshal(reply.Data, &s) != nil {
		return nil
	}
	return &s
}

func hasLeader(s *kvpb.StatusResponse) bool {
	return s.GetLeader() != "" && !slices.Contains(s.GetAlarms(), string(api.KindNoLeader))
}

func reachesMajority(s *kvpb.StatusResponse) bool {
	voters, reachable := 0, 0
	for _, m := range s.GetMembers() {
		if !m.GetLearner() {
			voters++
			if m.GetReachable() {
				reachable++
			}
		}
	}
	return reachable > voters/2
}
