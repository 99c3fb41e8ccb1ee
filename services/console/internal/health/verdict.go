package health

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// Report is a verdict on the cluster's health, with the state of the members from which it was reached.
type Report struct {
	diagnosis.Verdict
	Statuses []client.NodeStatus
	Members  []Member
	Fanouts  []Fanout // those that have answered
}

// examiner caches a visitor's latest report. It probes the cluster only while the overview is open, because probing keeps an idle
// fan-out awake.
type examiner struct {
	mu      sync.Mutex
	report  Report
	basis   []Member      // the members in the sample for which report was made
	at      time.Time     // when report was made
	running chan struct{} // closed when the examination in progress ends; nil if there is none
}

// holds reports whether the last report is younger than age, and no member has failed or recovered since.
func (x *examiner) holds(members []Member, age time.Duration) bool {
	return time.Since(x.at) < age && sameHealth(x.basis, members)
}

func sameHealth(before, after []Member) bool {
	return slices.EqualFunc(before, after, func(a, b Member) bool {
		return a.Name == b.Name && a.Answers == b.Answers && a.Ready == b.Ready
	})
}

// get returns a recent report for the given members. Unless the last report is fresh, it starts examine in the background, and
// waits for the result until ctx ends.
func (x *examiner) get(ctx context.Context, members []Member, examine func() Report) (r Report, ok bool) {
	x.mu.Lock()
	if x.running == nil && !x.holds(members, verdictFresh) {
		done := make(chan struct{})
		x.running = done
		go func() {
			defer close(done)
			r := examine()
			x.mu.Lock()
			defer x.mu.Unlock()
			x.report, x.basis, x.at, x.running = r, members, time.Now(), nil
		}()
	}
	running := x.running
	x.mu.Unlock()
	if running != nil {
		select {
		case <-running:
		case <-ctx.Done():
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.report, x.holds(members, verdictKept)
}

// Judge returns a report that agrees with the newest sample, if there is one in time. own is the console's certificate for the
// nodes, or nil.
func (p *Sampler) Judge(ctx context.Context, now Sample, own *certs.Source) (Report, bool) {
	ctx, cancel := context.WithTimeout(ctx, verdictWait)
	defer cancel()
	report, ok := p.examiner.get(ctx, now.Members, func() Report {
		ctx := context.WithoutCancel(ctx) // the probes have their own deadlines
		fanouts := make(chan []Fanout, 1)
		go func() { fanouts <- findFanouts(ctx, p.c) }()
		e := diagnosis.Observe(ctx, p.c, now.Statuses)
		if own != nil {
			if first := own.FirstExpiry(); !first.Time.IsZero() {
				e.OwnCertificate = &kvpb.CertificateExpiry{TimeMillis: first.Time.UnixMilli(), File: first.File, Ca: first.CA}
			}
		}
		return Report{Verdict: diagnosis.Judge(e), Statuses: e.Members, Members: membersOf(e.Members), Fanouts: <-fanouts}
	})
	return report, ok && sameHealth(now.Members, p.Last().Members) // a member may have failed during the wait
}
