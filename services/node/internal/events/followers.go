package events

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// FollowerSilenceMax is how long a reader of the event feed is remembered after its last request.
	FollowerSilenceMax = 15 * time.Second
	// namedFollowersMax bounds the number of readers of the event feed that are remembered, and followerNameBytesMax the length of
	// their names.
	namedFollowersMax    = 256
	followerNameBytesMax = 512
)

// sighting records that, at the time at, a reader of the event feed had received all events up to position.
type sighting struct {
	position api.Position
	at       time.Time
}

// Followers records how far each follower has read the cluster's event feed. A follower is a service such as the watch fan-out,
// not a Raft follower. Any goroutine may use a Followers.
type Followers struct {
	// Exchange is notified when the nodes should exchange their Reports without delay, as they must when a new reader of the
	// event feed appears.
	Exchange wait.Signal

	mu    sync.Mutex
	named map[string]sighting
	// continuous is when any continuous backup last polled for events, in Unix milliseconds. It does not expire.
	continuous int64
}

// NewFollowers returns an empty registry.
func NewFollowers() *Followers {
	return &Followers{Exchange: wait.NewSignal(), named: map[string]sighting{}}
}

// Polled records that the named reader of the event feed has asked for the events after a position.
func (r *Followers) Polled(name string, after api.Position, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.record(name, sighting{after, now}, now) {
		r.Exchange.Notify()
	}
}

// record stores the position of the named reader of the event feed, unless a more recent one is known. It reports whether that
// reader is new.
func (r *Followers) record(name string, s sighting, now time.Time) (joined bool) {
	if strings.HasPrefix(name, feed.ContinuousBackup) {
		r.continuous = max(r.continuous, s.at.UnixMilli())
	}
	last, known := r.named[name]
	if !known {
		r.expire(now)
		if len(r.named) >= namedFollowersMax || len(name) > followerNameBytesMax {
			return false
		}
	}
	if !s.at.Before(last.at) {
		r.named[name] = s
	}
	return !known
}

// LastContinuousBackup returns when a continuous backup last polled a node, in Unix milliseconds, or 0.
func (r *Followers) LastContinuousBackup() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.continuous
}

func (r *Followers) expire(now time.Time) {
	maps.DeleteFunc(r.named, func(_ string, s sighting) bool { return now.Sub(s.at) > FollowerSilenceMax })
}

// needing returns the name of a reader of the event feed that would lose events if the history started at the revision compacted
// instead of at the revision kept. It ignores readers that have lost events already.
func (r *Followers) needing(kept, compacted int64, now time.Time) (name string, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	needs := func(s sighting) bool {
		return now.Sub(s.at) <= FollowerSilenceMax && s.position.Revision >= kept-1 && s.position.Revision < compacted
	}
	for name, s := range r.named {
		if needs(s) {
			return name, true
		}
	}
	return "", false
}

// FollowerReport tells other nodes how far a reader of the event feed has read. The reader polls one node at a time, but every node must
// keep the history that the reader needs, because any node may become the leader.
type FollowerReport struct {
	Name      string `json:"name,omitempty"`
	Revision  int64  `json:"revision"`
	Sub       int64  `json:"sub"`
	AgeMillis int64  `json:"age_millis"` // an age, because the nodes' clocks may differ
}

// Reports returns the positions of the readers of the event feed that this node knows, for Merge on another node.
func (r *Followers) Reports(now time.Time) (all []FollowerReport) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expire(now)
	for name, s := range r.named {
		all = append(all, FollowerReport{name, s.position.Revision, s.position.Sub, now.Sub(s.at).Milliseconds() + 1})
	}
	return all
}

// Merge adds the positions that another node's Reports has returned.
func (r *Followers) Merge(reports []FollowerReport, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, report := range reports {
		age := time.Duration(report.AgeMillis) * time.Millisecond
		s := sighting{api.Position{Revision: report.Revision, Sub: report.Sub}, now.Add(-age)}
		r.record(report.Name, s, now)
	}
}
