package history

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// permits caches which principal may read which key range. A node makes each decision: the fan-out asks the node, in the
// principal's name, to count the range's keys. While authentication is disabled, anonymous senders need no check. A decision is
// cached until the event feed reports a new auth revision. So the revocation of a permission takes effect here after the
// fan-out's own lag, as it does for events.
type permits struct {
	limit follow.AdaptiveTimeout
	nc    *nats.Conn // must never be used to send replies: see natsbus.ClientBus.Delegate
	// users is the auth revision of the feed's last page: 0 while authentication is disabled, usersUnknown before
	// the first page.
	users atomic.Int64

	mu       sync.Mutex
	revision int64 // the auth revision for which known is valid
	known    map[reader]*permit
	bytes    int // the size of known
}

const usersUnknown = -1

// reader is a principal and the range that it wants to read.
type reader struct{ principal, key, end string }

// permit is a node's decision about a reader. err is valid once done is closed.
type permit struct {
	done chan struct{}
	err  error
}

func newPermits(nc *nats.Conn) *permits {
	p := &permits{nc: nc}
	p.users.Store(usersUnknown)
	return p
}

// observe records the auth revision of a page of the feed.
func (p *permits) observe(page *kvpb.FeedResponse) { p.users.Store(int64(page.GetAuthRevision())) }

// read fails if the principal may not read a range. token is the user's token if a gateway asks on behalf of a user. A cached
// refusal is checked again with a node, because the permission may just have been granted.
func (p *permits) read(ctx context.Context, principal, token string, keys fanout.Range) error {
	cached, err := p.lookup(ctx, principal, token, keys)
	if cached && err != nil {
		return p.ask(ctx, principal, token, keys)
	}
	return err
}

// lookup returns a node's decision about a principal and a range, from the cache if it has one for the current auth revision.
func (p *permits) lookup(ctx context.Context, principal, token string, keys fanout.Range) (cached bool, err error) {
	revision := p.users.Load()
	switch {
	case natsbus.Anonymous(principal) && revision == 0:
		return false, nil
	case revision <= 0, token != "": // a token can expire without a new auth revision
		return false, p.ask(ctx, principal, token, keys)
	}
	r := reader{principal, string(keys.Key), string(keys.End)}
	p.mu.Lock()
	known := p.at(revision)[r]
	if known != nil {
		p.mu.Unlock()
		<-known.done
		return true, known.err
	}
	asked, all := &permit{done: make(chan struct{})}, p.known
	all[r] = asked
	p.bytes += r.size()
	p.mu.Unlock()
	asked.err = p.ask(ctx, principal, token, keys)
	if asked.err != nil && api.KindOf(asked.err) != api.KindPermissionDenied {
		p.mu.Lock()
		delete(all, r)
		p.mu.Unlock()
	}
	close(asked.done)
	return false, asked.err
}

// at returns the cache for an auth revision. It clears the cache if that is full or belongs to another revision. p.mu must be
// locked.
func (p *permits) at(revision int64) map[reader]*permit {
	if p.revision != revision || p.bytes >= permitsBytes {
		p.revision, p.known, p.bytes = revision, map[reader]*permit{}, 0
	}
	return p.known
}

func (r reader) size() int { return permitBytes + len(r.key) + len(r.end) }

// ask has a node check the permission, without the cache.
func (p *permits) ask(ctx context.Context, principal, token string, keys fanout.Range) error {
	return p.request(ctx, principal, token, api.SubjectRange, countOf(keys), nil)
}

// countOf is a read that needs the same permission as the history of a range.
func countOf(keys fanout.Range) *kvpb.RangeRequest {
	// With both CountOnly and KeysOnly, the read does not wait for a bucket's deletion.
	question := &kvpb.RangeRequest{Key: keys.Key, RangeEnd: keys.End, CountOnly: true, KeysOnly: true}
	if len(keys.Key) == 0 {
		question.Key = []byte{0}
		if len(keys.End) == 0 {
			question.RangeEnd = []byte{0}
		}
	}
	return question
}

// request sends a read to a node in the name of a principal. result may be nil.
func (p *permits) request(ctx context.Context, principal, token, subject string, question, result proto.Message) error {
	ctx, cancel := p.limit.Apply(ctx, follow.Timeout)
	defer cancel()
	body, err := proto.Marshal(question)
	if err != nil {
		return fmt.Errorf("encode a permission check: %w", err)
	}
	m := &nats.Msg{Subject: natsbus.As(principal) + subject, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: body}
	if token != "" {
		m.Header[api.HeaderToken] = []string{token}
	}
	answer, err := p.nc.RequestMsgWithContext(ctx, m)
	if errors.Is(err, nats.ErrNoResponders) {
		return api.Errorf(api.KindUnavailable, "no node responded to the permission check: try again")
	}
	if err != nil {
		return err
	}
	if e := api.ParseError(answer.Header, answer.Data); e != nil {
		return e
	}
	if result == nil {
		return nil
	}
	return proto.Unmarshal(answer.Data, result)
}
