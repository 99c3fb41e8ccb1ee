package admincmd

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/libs/client"
)

// verdictKept is how long the verdict of kvorum status is reused. A new verdict needs requests, which would add to the load that
// the reports show.
const verdictKept = 10 * time.Second

// verdictFunc returns the verdict of kvorum status on the members' statuses.
type verdictFunc func(context.Context, []client.NodeStatus) diagnosis.Verdict

// addFindings adds the findings of kvorum status to the last report, which would otherwise call the cluster healthy. It skips a
// report that already has problems, so that the report is not delayed.
func (m *topMeter) addFindings(ctx context.Context) {
	if len(m.last.Problems) > 0 {
		m.judged = time.Time{}
		return
	}
	if time.Since(m.judged) >= verdictKept {
		m.verdict = m.judge(ctx, m.statuses)
		m.judged = time.Now()
	}
	for _, f := range m.verdict.Findings {
		m.last.Problems = append(m.last.Problems, f.Summary+": see kvorum status")
	}
}
