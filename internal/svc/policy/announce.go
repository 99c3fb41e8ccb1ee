package policy

import (
	"context"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Subject is the subject on which programs announce their policies to all nodes, in the client bus's internal NATS account.
const Subject = "policy"

// Publish sends a policy to all nodes.
func Publish(nc *nats.Conn, p *kvpb.Policy) error {
	body, err := proto.Marshal(p)
	if err != nil {
		return err
	}
	return nc.Publish(Subject, body)
}

// Announce publishes a program's current policy periodically, until ctx ends.
func Announce(ctx context.Context, nc *nats.Conn, current func() *kvpb.Policy) {
	for more := true; more; more = wait.Idle(ctx, Interval) {
		_ = Publish(nc, current()) // if this fails, the next announcement replaces it
	}
}
