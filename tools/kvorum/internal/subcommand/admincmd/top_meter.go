package admincmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// sampleTimeout bounds the requests of one sample.
const sampleTimeout = 3 * time.Second

// topReport is the state of a cluster at one time. Its JSON form is the output of top -o json.
type topReport struct {
	Time       time.Time        `json:"time"`
	Problems   []string         `json:"problems"` // empty if healthy
	Leader     string           `json:"leader"`
	Revision   int64            `json:"revision"`
	Members    []memberReport   `json:"members"`
	Operations []operationStats `json:"operations"` // the busiest first
	Changes    []changeRate     `json:"changes"`    // the busiest first
	// NoChanges is the reason why Changes is unknown.
	NoChanges string `json:"no_changes,omitempty"`
}

type memberReport struct {
	Name     string   `json:"name"`
	Role     string   `json:"role"` // the member's Raft role, or roleUnreachable
	Ready    bool     `json:"ready"`
	Lag      uint64   `json:"lag"`                           // in log entries
	Requests *float64 `json:"requests_per_second,omitempty"` // nil if unknown
	State    uint64   `json:"state_bytes"`
	Log      uint64   `json:"log_bytes"`
	Free     uint64   `json:"free_bytes"`
	Alarms   string   `json:"alarms"`
	Version  string   `json:"version"`
	// Requests waiting for locks, and slow-consumer events.
	LocksWaiting uint64 `json:"locks_waiting"`
	SlowClients  uint64 `json:"slow_clients"`
}

// roleUnreachable replaces the role of a member that does not answer.
const roleUnreachable = "no answer"

// topMeter samples a cluster. Rates cover the time since the previous sample.
type topMeter struct {
	c        *client.Client
	requests requestCounters
	changes  changeSampler
	last     *topReport
	statuses []client.NodeStatus // the statuses from which last was built

	judge   verdictFunc
	verdict diagnosis.Verdict
	judged  time.Time
}

func newTopMeter(c *client.Client, judge verdictFunc) *topMeter {
	return &topMeter{c: c, judge: judge, requests: requestCounters{}, last: &topReport{}}
}

func (m *topMeter) sample(ctx context.Context) (*topReport, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	all, err := m.c.StatusAll(ctx)
	if err != nil {
		return nil, err
	}
	p := newTopReport(all)
	p.Time = time.Now()
	stats, fanout := fetchStats(ctx, m.c, p.Members)
	if !fanout && slices.ContainsFunc(stats, func(s *nodeStats) bool { return s != nil }) { // if no node has answered either, the connection is lost
		p.Problems = append(p.Problems, "no watch fan-out is reachable: watches receive no events, except through etcd gateways")
	}
	p.Operations = m.requests.count(p.Members, stats)
	p.Changes, p.NoChanges = m.changes.sample(ctx, m.c, p.Revision)
	m.last, m.statuses = p, all
	return p, nil
}

// sampleOrStale returns a sample with its findings, or the previous report if the cluster does not answer.
func (m *topMeter) sampleOrStale(ctx context.Context) *topReport {
	p, err := m.sample(ctx)
	if err != nil {
		return m.stale(err)
	}
	m.addFindings(ctx)
	return p
}

// stale returns the previous report, with the error that prevents a new one.
func (m *topMeter) stale(err error) *topReport {
	old := *m.last
	old.Problems = []string{"no member is reachable: " + term.ErrorLine(err)}
	if !old.Time.IsZero() {
		old.Problems = append(old.Problems, "showing data from "+old.Time.Format(time.TimeOnly))
	}
	return &old
}

// newTopReport builds a report from the members' status responses.
func newTopReport(all []client.NodeStatus) *topReport {
	p := &topReport{}
	var term, committed uint64
	for _, n := range all {
		p.Revision = max(p.Revision, n.Status.GetRevision())
		committed = max(committed, n.Status.GetCommitIndex())
		if t := n.Status.GetTerm(); t >= term && n.Status.GetLeader() != "" {
			term, p.Leader = t, n.Status.GetLeader()
		}
	}
	for _, n := range all {
		st := n.Status
		if n.Err != nil {
			p.Members = append(p.Members, memberReport{Name: n.Member.GetName(), Role: roleUnreachable})
			continue
		}
		p.Members = append(p.Members, memberReport{
			Name: st.GetNode(), Role: diagnosis.Role(st), Ready: st.GetReady(), Lag: committed - min(committed, st.GetAppliedIndex()),
			State: st.GetStateBytes(), Log: st.GetLogBytes(), Free: st.GetFreeBytes(),
			Alarms: strings.Join(st.GetAlarms(), ","), Version: st.GetVersion(),
			LocksWaiting: st.GetLocksWaiting(), SlowClients: st.GetSlowClients(),
		})
	}
	p.Problems = problemsOf(all, p.Members)
	return p
}
