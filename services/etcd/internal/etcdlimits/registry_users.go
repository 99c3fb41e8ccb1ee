package etcdlimits

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// tokensMax bounds the tokens whose user is remembered.
const tokensMax = 8192

// user is a user who has connections or watches on this gateway.
type user struct {
	name     string
	creating sync.Mutex // held while a user with a watch limit creates a watch; locked before Registry.mu

	// Guarded by Registry.mu.
	token       string // the user's most recently identified token
	limits      *kvpb.Limits
	revision    uint64 // the auth revision at which limits was read
	connections int64
	streams     map[*WatchStream]struct{}
	throttled   kvpb.Throttled // the user's refused connections and watches since the last report
	checked     chan struct{}  // closed when the current check of its connections has ended; nil without one
}

// login caches the token of a connection's last call. Calls with the same token need no new check until the auth revision changes
// or the retry time is reached.
type login struct {
	token    string
	revision uint64
	retry    time.Time // zero unless the nodes could not say whose token it is
}

// identify returns the user of a token, from the cache if possible. It returns nil for an anonymous caller.
func (r *Registry) identify(ctx context.Context, token string) (*user, error) {
	r.mu.Lock()
	u := r.tokens[token]
	r.mu.Unlock()
	if u != nil {
		return u, nil
	}
	return r.ask(ctx, token)
}

// ask asks the nodes for the user of a token, and records the user and its limits.
func (r *Registry) ask(ctx context.Context, token string) (*user, error) {
	status, err := r.store.Identify(ctx, token)
	if err != nil || status.GetUser() == "" {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.users[status.User]
	if u == nil {
		u = &user{name: status.User, streams: map[*WatchStream]struct{}{}}
		r.users[u.name] = u
	}
	if len(r.tokens) >= tokensMax {
		clear(r.tokens)
	}
	u.token, u.limits, u.revision, r.tokens[token] = token, status.Limits, status.AuthRevision, u
	return u, nil
}

// Call counts a call on the connection from the given address, and returns that connection, or nil if there is none. It fails if
// the connection would exceed the connection limit of the token's user.
func (r *Registry) Call(ctx context.Context, address, token string) (*Conn, error) {
	c := r.find(address)
	if c == nil {
		return nil, nil
	}
	c.requests.Add(1)
	revision := r.revision.Load()
	if l := c.login.Load(); l != nil && l.token == token && l.revision == revision && (l.retry.IsZero() || time.Now().Before(l.retry)) {
		return c, nil
	}
	next := &login{token: token, revision: revision}
	u, err := r.identify(ctx, token)
	if err != nil { // the client's call will report this error itself
		next.retry = time.Now().Add(usage.Interval)
	}
	if r.crowded(c, u) {
		r.closeDead(ctx, u)
	}
	if err := r.enter(ctx, c, u); err != nil {
		return c, err
	}
	c.login.Store(next)
	return c, nil
}

// crowded reports whether Registry.enter would refuse a connection because its user has reached the limit of connections.
func (r *Registry) crowded(c *Conn, u *user) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return u != nil && c.user == nil && !c.proxy && u.limits.GetConnections() > 0 && u.connections >= u.limits.Connections
}

// enter counts a connection toward the limit of the calling user, and fails if the limit is reached. A connection that a second
// user uses is treated as a proxy, and counts for no user.
func (r *Registry) enter(ctx context.Context, c *Conn, u *user) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if agent := metadata.ValueFromIncomingContext(ctx, "user-agent"); c.name == "" && len(agent) > 0 {
		c.name = usage.Clip(agent[0])
	}
	switch {
	case u == nil, u == c.user, c.proxy, r.conns[c.number] == nil:
	case c.user != nil:
		c.proxy = true
		c.assign(nil)
	default:
		limit := u.limits.GetConnections()
		c.refused = limit > 0 && u.connections >= limit
		if c.refused {
			u.throttled.Connections++
			return usage.Exceeded(u.name, limit, "connections to each gateway", usage.Interval)
		}
		r.users[u.name] = u // the user may have been dropped from the map meanwhile
		c.assign(u)
	}
	return nil
}

// Watches is the set of watches on one gRPC stream. hub.Stream implements it.
type Watches interface {
	Len() int
	Shed(n int, reason string)
}

// WatchStream is a stream of watches.
type WatchStream struct {
	registry *Registry
	watches  Watches
	conn     *Conn // may be nil
	token    string
	user     *user // nil for an anonymous client; guarded by registry.mu
}

// Watching registers a gRPC stream of watches, so that its watches count toward its user's limit until WatchStream.Close is called.
func (r *Registry) Watching(address, token string, w Watches) *WatchStream {
	s := &WatchStream{registry: r, watches: w, conn: r.find(address), token: token}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.streams[s] = struct{}{}
	return s
}

// Close ends the registration.
func (s *WatchStream) Close() {
	r := s.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.streams, s)
	if s.user != nil {
		delete(s.user.streams, s)
	}
}

// Create calls create, which adds one watch. If the user has reached the watch limit, it returns the reason for the refusal
// instead.
func (s *WatchStream) Create(ctx context.Context, create func()) (refusal string) {
	if s.conn != nil {
		s.conn.requests.Add(1)
	}
	r := s.registry
	u, _ := r.identify(ctx, s.token) // the watch's own authorization reports an error
	r.mu.Lock()
	if _, open := r.streams[s]; open && s.user == nil && u != nil {
		s.user, u.streams[s], r.users[u.name] = u, struct{}{}, u
	}
	limit := int64(0)
	u = s.user
	if u != nil {
		limit = u.limits.GetWatches()
	}
	r.mu.Unlock()
	if limit > 0 {
		u.creating.Lock()
		defer u.creating.Unlock()
		if r.full(u, limit) {
			r.closeDead(ctx, u)
		}
		if r.full(u, limit) {
			r.mu.Lock()
			u.throttled.Watches++
			r.mu.Unlock()
			s.conn.Refused()
			return tooManyWatches(u.name, limit)
		}
	}
	create()
	return ""
}

func (r *Registry) full(u *user, limit int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return u.watches() >= limit
}

// watches returns the number of watches on all of the user's streams. The caller holds Registry.mu.
func (u *user) watches() (n int64) {
	for s := range u.streams {
		n += s.count()
	}
	return n
}

// count returns the number of the stream's watches. It returns 0 if the connection is closed, because the watches are about to
// end. The caller holds Registry.mu.
func (s *WatchStream) count() int64 {
	if s.conn != nil && s.registry.conns[s.conn.number] == nil {
		return 0
	}
	return int64(s.watches.Len())
}

func tooManyWatches(name string, limit int64) string {
	return "kvorum: " + usage.Exceeded(name, limit, "watches on each gateway", 0).Message
}
