package members

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// reuseFor is how long the members' statuses are reused for further requests.
	reuseFor = time.Second
	// After a member has failed to answer, surveys do not wait for it during silentFor, or until it answers again.
	silentFor = 10 * time.Second
)

// Ask returns the status of a node.
type Ask func(ctx context.Context, node string) (*kvpb.StatusResponse, error)

// Surveyor asks the members for their status when a request needs it. Clients request a bucket's info whenever they open the
// bucket, so a member that hangs must not delay all those requests: see reuseFor and silentFor.
type Surveyor struct {
	name    string
	ask     Ask
	timeout time.Duration

	mu     sync.Mutex
	latest *round
	silent map[string]time.Time // when a member last failed to answer
}

// round is a survey in progress, until done is closed.
type round struct {
	done   chan struct{}
	survey *Survey
	err    error
	ended  time.Time // guarded by the Surveyor's mu
}

// NewSurveyor returns the surveyor of the named node. The timeout bounds each request.
func NewSurveyor(name string, ask Ask, timeout time.Duration) *Surveyor {
	return &Surveyor{name: name, ask: ask, timeout: timeout, silent: map[string]time.Time{}}
}

// Survey returns a recent survey. It fails if this node does not report its own status.
func (s *Surveyor) Survey(ctx context.Context) (*Survey, error) {
	s.mu.Lock()
	r := s.latest
	if r == nil || (!r.ended.IsZero() && time.Since(r.ended) > reuseFor) {
		maps.DeleteFunc(s.silent, func(_ string, failed time.Time) bool { return time.Since(failed) > silentFor })
		r = &round{done: make(chan struct{})}
		s.latest = r
		go s.run(context.WithoutCancel(ctx), r, maps.Clone(s.silent))
	}
	s.mu.Unlock()
	select {
	case <-r.done:
		return r.survey, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *Surveyor) run(ctx context.Context, r *round, silent map[string]time.Time) {
	r.survey, r.err = s.gather(ctx, silent)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.ended = time.Now()
	close(r.done)
}

func (s *Surveyor) gather(ctx context.Context, silent map[string]time.Time) (*Survey, error) {
	began := time.Now()
	own, err := s.status(ctx, s.name)
	if err != nil {
		return nil, err
	}
	awaited := map[string]chan *kvpb.StatusResponse{}
	for _, m := range own.Members {
		if m.Name == s.name || m.Name == "" || !m.Reachable || m.Standby {
			continue
		}
		answer := make(chan *kvpb.StatusResponse, 1)
		if _, failed := silent[m.Name]; !failed {
			awaited[m.Name] = answer
		}
		go func() {
			n, _ := s.status(ctx, m.Name) // nil: the member is offline
			answer <- n
		}()
	}
	survey := &Survey{own: own, answers: map[string]*kvpb.StatusResponse{s.name: own}, began: began}
	for name, answer := range awaited {
		survey.answers[name] = <-answer
	}
	return survey, nil
}

// status asks a node, and notes whether it has answered.
func (s *Surveyor) status(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	n, err := s.ask(ctx, node)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.silent[node] = time.Now()
		return nil, err
	}
	delete(s.silent, node)
	return n, nil
}
