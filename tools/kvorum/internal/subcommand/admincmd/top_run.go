package admincmd

import (
	"context"
	"io"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// The files top_*.go implement kvorum top, which samples a cluster's health, request rates and
// most frequently changed keys, and renders them once or continuously.

const (
	topRefreshInterval = 2 * time.Second // how often topLive refreshes its report
	topOnceInterval    = time.Second     // the period over which topOnce measures rates
)

// topOnce returns a single report.
func topOnce(ctx context.Context, c *client.Client, judge verdictFunc) (*topReport, error) {
	m := newTopMeter(c, judge)
	if _, err := m.sample(ctx); err != nil {
		return nil, err
	}
	if !wait.Sleep(ctx, topOnceInterval) {
		return nil, ctx.Err()
	}
	p, err := m.sample(ctx)
	if err != nil {
		return nil, err
	}
	m.addFindings(ctx)
	return p, nil
}

// topLive refreshes a report on the terminal until the user quits or ctx ends.
func topLive(ctx context.Context, c *client.Client, judge verdictFunc, in io.Reader, out io.Writer) error {
	m := newTopMeter(c, judge)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t, err := term.OpenFullScreen(in, out)
	if err != nil {
		return err
	}
	defer t.Close()
	reports, ticker := make(chan *topReport), time.NewTicker(topRefreshInterval)
	defer ticker.Stop()
	go func() {
		defer t.Close() // restores the terminal if this goroutine panics
		for ctx.Err() == nil {
			select {
			case reports <- m.sampleOrStale(ctx):
			case <-ctx.Done():
			}
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	}()
	for shown := (&topReport{}); ; {
		select {
		case shown = <-reports:
		case <-t.Resized:
		case <-t.Quit:
			return nil
		case <-ctx.Done():
			return nil // a signal is a normal way to quit
		}
		if err := t.Draw(shown.Lines); err != nil {
			return err
		}
	}
}
