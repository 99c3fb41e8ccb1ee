package feed

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Conn is a connection to the nodes: a *nats.Conn, or a client that has a shorter way.
type Conn interface {
	RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error)
}

// Ask sends one request for committed events to one of the subjects. An error of the
// node is an *api.Error; api.KindUnavailable also stands for "nobody is there".
func Ask(ctx context.Context, nc Conn, subject string, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	answer := new(kvpb.FeedResponse)
	return answer, request(ctx, nc, subject, r, answer)
}

func request(ctx context.Context, nc Conn, subject string, r, answer proto.Message) error {
	body, err := proto.Marshal(r)
	if err != nil {
		return fmt.Errorf("%s: encode the request: %w", subject, err)
	}
	header := nats.Header{api.HeaderContentType: {api.ContentProtobuf}}
	msg, err := nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: subject, Header: header, Data: body})
	if errors.Is(err, nats.ErrNoResponders) {
		return api.Errorf(api.KindUnavailable, "%s: no node answers", subject)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", subject, err)
	}
	if err := api.ParseError(msg.Header, msg.Data); err != nil {
		return fmt.Errorf("%s: %w", subject, err)
	}
	if err := proto.Unmarshal(msg.Data, answer); err != nil {
		return fmt.Errorf("%s: the reply is malformed: %w", subject, err)
	}
	return nil
}

// End is the position up to which a store at a revision has everything: the end
// of the revision, or the very beginning where there is none yet.
func End(revision int64) api.Position { return position.End(revision) }

// Wire is the message form of a position.
func Wire(p api.Position) *kvpb.Position { return position.Wire(p) }

// Position is the inverse of Wire; nil is the zero position.
func Position(p *kvpb.Position) api.Position { return position.Clamped(p) }
