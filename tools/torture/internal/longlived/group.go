package longlived

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Group runs tasks and tracks their progress.
type Group struct {
	ctx     context.Context
	cancel  context.CancelFunc
	fail    func(error)
	running sync.WaitGroup

	mu    sync.Mutex
	tasks []*Progress
}

// Progress is what a task has done.
type Progress struct {
	Name         string
	Done, Errors int
	LongestStall time.Duration

	last      time.Time
	lastError error
}

// NewGroup returns a group that passes wrong results to fail.
func NewGroup(ctx context.Context, fail func(error)) *Group {
	g := &Group{fail: fail}
	g.ctx, g.cancel = context.WithCancel(ctx)
	return g
}

// Stop ends all tasks and waits for them.
func (g *Group) Stop() {
	g.cancel()
	g.running.Wait()
}

// requestTimeout bounds one attempt.
const requestTimeout = 8 * time.Second

// Repeat calls attempt at every interval. Each success counts as progress.
func (g *Group) Repeat(name string, interval time.Duration, attempt func(context.Context) error) {
	g.start(name, interval, func(ctx context.Context, advance func()) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		err := attempt(ctx)
		if err == nil {
			advance()
		}
		return err
	})
}

// Background calls run at every interval. It is not a task: nobody waits for its progress.
func (g *Group) Background(interval time.Duration, run func(context.Context)) {
	g.running.Go(func() {
		for range wait.Every(g.ctx, interval) {
			run(g.ctx)
		}
	})
}

// start runs a task that reports its own progress, and restarts it at most once per interval.
func (g *Group) start(name string, interval time.Duration, run func(ctx context.Context, advance func()) error) {
	p := &Progress{Name: name, last: time.Now()}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tasks = append(g.tasks, p)
	g.running.Go(func() {
		for range wait.Every(g.ctx, interval) {
			switch err := run(g.ctx, func() { g.record(p, nil) }); {
			case errors.Is(err, errViolation):
				g.fail(fmt.Errorf("%s: %w", name, err))
				return
			case err != nil && g.ctx.Err() == nil:
				g.record(p, err)
			}
		}
	})
}

func (g *Group) record(p *Progress, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p.lastError = err
	if err != nil {
		p.Errors++
		return
	}
	p.Done++
	p.LongestStall, p.last = max(p.LongestStall, time.Since(p.last)), time.Now()
}

// AdvancedSince fails for the tasks that have made no progress since t.
func (g *Group) AdvancedSince(t time.Time) error {
	var stalled []error
	for _, p := range g.Progress() {
		if p.Done > 0 && p.last.After(t) {
			continue
		}
		err := fmt.Errorf("%s has made no progress for %v", p.Name, time.Since(p.last).Round(time.Second))
		stalled = append(stalled, err, p.lastError)
	}
	return errors.Join(stalled...)
}

// Progress returns that of every task.
func (g *Group) Progress() []Progress {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []Progress
	for _, p := range g.tasks {
		all = append(all, *p)
	}
	return all
}
