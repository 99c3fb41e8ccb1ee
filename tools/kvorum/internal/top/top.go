// Package top implements kvorum top: it samples a cluster's health, request rates and
// most frequently changed keys, and renders them once or continuously.
package top

import (
	"context"
	"io"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

const (
	refreshInterval = 2 * time.Second // how often Live refreshes its report
	onceInterval    = time.Second     // the period over which Once measures rates
)

// Once returns a single report.
func Once(ctx context.Context, c *client.Client, judge Judge) (*Report, error) {
	m := newMeter(c, judge)
	if _, err := m.sample(ctx); err != nil {
		return nil, err
	}
	if !wait.Sleep(ctx, onceInterval) {
		return nil, ctx.Err()
	}
	p, err := m.sample(ctx)
	if err != nil {
		return nil, err
	}
	m.addFindings(ctx)
	return p, nil
}

// Live refreshes a report on the terminal until the user quits or ctx ends.
func Live(ctx context.Context, c *client.Client, judge Judge, in io.Reader, out io.Writer) error {
	m := newMeter(c, judge)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t, err := term.OpenFullScreen(in, out)
	if err != nil {
		return err
	}
	defer t.Close()
	reports, ticker := make(chan *Report), time.NewTicker(refreshInterval)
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
	for shown := (&Report{}); ; {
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
