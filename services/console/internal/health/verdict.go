package health

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// examiner caches a visitor's latest verdict on the cluster's health. It probes the cluster only while the overview is open,
// because probing keeps an idle fan-out awake.
type examiner struct {
	mu      sync.Mutex
	verdict diagnosis.Verdict
	at      time.Time     // when verdict was reached
	running chan struct{} // closed when the examination in progress ends; nil if there is none
}

// get returns a recent verdict on the cluster's health. Unless the last verdict is fresh, it starts examine in the background,
// and waits for the result until ctx ends.
func (x *examiner) get(ctx context.Context, examine func() diagnosis.Verdict) (v diagnosis.Verdict, ok bool) {
	x.mu.Lock()
	if x.running == nil && time.Since(x.at) >= verdictFresh {
		done := make(chan struct{})
		x.running = done
		go func() {
			defer close(done)
			v := examine()
			x.mu.Lock()
			defer x.mu.Unlock()
			x.verdict, x.at, x.running = v, time.Now(), nil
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
	return x.verdict, time.Since(x.at) < verdictKept
}

// Judge returns the verdict on the cluster's health, given the statuses of all nodes. own is the console's certificate for the
// nodes, or nil.
func (p *Sampler) Judge(ctx context.Context, all []client.NodeStatus, own *certs.Source) (diagnosis.Verdict, bool) {
	ctx, cancel := context.WithTimeout(ctx, verdictWait)
	defer cancel()
	return p.examiner.get(ctx, func() diagnosis.Verdict {
		var search sync.WaitGroup
		defer search.Wait()
		search.Go(func() { p.findFanouts(context.WithoutCancel(ctx)) })
		e := diagnosis.Observe(context.WithoutCancel(ctx), p.c, all) // it has its own deadline
		if own != nil {
			if first := own.FirstExpiry(); !first.Time.IsZero() {
				e.OwnCertificate = &kvpb.CertificateExpiry{TimeMillis: first.Time.UnixMilli(), File: first.File, Ca: first.CA}
			}
		}
		return diagnosis.Judge(e)
	})
}
