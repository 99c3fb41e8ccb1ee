package natskv

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// surveyReuseFor is how long the members' statuses are reused for further requests.
	surveyReuseFor = time.Second
	// After a member has failed to answer, surveys do not wait for it during memberSilentFor, or until it answers again.
	memberSilentFor = 10 * time.Second
)

// askMember returns the status of a node.
type askMember func(ctx context.Context, node string) (*kvpb.StatusResponse, error)

// memberSurveyor asks the members for their status when a request needs it. Clients request a bucket's info whenever they open the
// bucket, so a member that hangs must not delay all those requests: see surveyReuseFor and memberSilentFor.
type memberSurveyor struct {
	name    string
	ask     askMember
	timeout time.Duration

	mu     sync.Mutex
	latest *surveyRound
	silent map[string]time.Time // when a member last failed to answer
}

// surveyRound is a survey in progress, until done is closed.
type surveyRound struct {
	done   chan struct{}
	survey *memberSurvey
	err    error
	ended  time.Time // guarded by the memberSurveyor's mu
}

// newMemberSurveyor returns the surveyor of the named node. The timeout bounds each request.
func newMemberSurveyor(name string, ask askMember, timeout time.Duration) *memberSurveyor {
	return &memberSurveyor{name: name, ask: ask, timeout: timeout, silent: map[string]time.Time{}}
}

// Survey returns a recent survey. It fails if this node does not report its own status.
func (s *memberSurveyor) Survey(ctx context.Context) (*memberSurvey, error) {
	s.mu.Lock()
	r := s.latest
	if r == nil || (!r.ended.IsZero() && time.Since(r.ended) > surveyReuseFor) {
		maps.DeleteFunc(s.silent, func(_ string, failed time.Time) bool { return time.Since(failed) > memberSilentFor })
		r = &surveyRound{done: make(chan struct{})}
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

func (s *memberSurveyor) run(ctx context.Context, r *surveyRound, silent map[string]time.Time) {
	r.survey, r.err = s.gather(ctx, silent)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.ended = time.Now()
	close(r.done)
}

func (s *memberSurveyor) gather(ctx context.Context, silent map[string]time.Time) (*memberSurvey, error) {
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
	survey := &memberSurvey{own: own, answers: map[string]*kvpb.StatusResponse{s.name: own}, began: began}
	for name, answer := range awaited {
		survey.answers[name] = <-answer
	}
	return survey, nil
}

// status asks a node, and notes whether it has answered.
func (s *memberSurveyor) status(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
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
