package processcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

const (
	// defaultRolloutTimeout ends a rollout without --timeout, so that a deployment job does not hang.
	defaultRolloutTimeout = 5 * time.Minute
	// concurrentSpanReads bounds the spans that a rollout reads at once. Each server may follow a prefix of its own.
	concurrentSpanReads = 32
)

// RolloutCommand returns kvorum rollout.
func RolloutCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	expect := fs.Int("expect", 0, "wait until at least `N` servers report")
	return &subcommand.Command{
		Name: "rollout", Args: "PREFIX", Summary: "wait until all servers run the current keys", Least: 1, Most: 1, Flags: fs,
		Example: "kvorum rollout /rollout/app/ --expect 40 --timeout 2m",
		Details: "Reads the reports that sync --report and exec --report keep below PREFIX, and waits until each server runs the keys\n" +
			"that the store had when this command began, or later ones. It then prints the state of each server.\n\n" +
			"The exit code is 0 when all are current, 1 as soon as one has failed with those keys or has an invalid report, and\n" +
			"3 after --timeout, which is 5m by default. Without a report, it waits.\n\n" +
			"A server that is down or cut off has no report after 10 s, so give --expect. Without it, only a server that\n" +
			"disappears during the wait is missed, and prevents success.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			prefix, err := subcommand.PrefixOf(args[0])
			if err != nil {
				return err
			}
			if fs.Changed("expect") && *expect < 1 {
				return subcommand.Usagef("--expect %d: want 1 or more", *expect)
			}
			limit, given := s.WaitLimit()
			if !given {
				limit = defaultRolloutTimeout
			}
			waiting, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			w := &rolloutWatch{session: s, prefix: prefix}
			err = w.run(waiting, *expect)
			switch {
			case w.rollout != nil:
				return errors.Join(printServers(s, w.sorted()), w.verdict(ctx, waiting, limit, err))
			case waiting.Err() != nil && ctx.Err() == nil:
				return fmt.Errorf("timed out after %v, and cannot read the reports: %w", limit, err)
			}
			return err
		},
	}
}

// rolloutWatch feeds a rollout with the reports in the store.
type rolloutWatch struct {
	*rollout // nil until the first reports have been judged
	session  *subcommand.Session
	prefix   string
	outage   atomic.Pointer[error] // why the reports cannot be watched at the moment; a nil error if they can
}

// run returns nil when the rollout is complete or has failed.
func (w *rolloutWatch) run(ctx context.Context, expect int) error {
	s := w.session
	var view *client.View
	err := s.Await(ctx, func(c *client.Client) (err error) {
		view, err = c.View(ctx, client.Prefix(w.prefix), client.OnViewError(func(err error) { w.outage.Store(&err) }))
		return err
	})
	if err != nil {
		return err
	}
	defer view.Close()
	reports := view.Snapshot()
	r := newRollout(target{clusterUID: reports.ClusterUID(), revision: reports.Revision()}, expect)
	if err := w.judge(ctx, r, &client.Snapshot{}, reports); err != nil {
		return err
	}
	w.rollout = r
	return w.follow(ctx, view, reports)
}

// follow judges the changes of the reports since seen, and shows the progress on a terminal.
func (w *rolloutWatch) follow(ctx context.Context, view *client.View, seen *client.Snapshot) error {
	for shown, showAt := "", time.Now().Add(subcommand.NoticeAfter); w.failures() == 0 && !w.complete(); {
		if !time.Now().Before(showAt) {
			if progress := w.progress(); progress != shown && w.session.ErrTerminal {
				shown = progress
				w.session.Logf("still waiting: %s", progress)
			}
			showAt = time.Now().Add(subcommand.NoticeAfter)
		}
		untilShown, cancel := context.WithDeadline(ctx, showAt)
		next, err := view.Next(untilShown, seen)
		paused := untilShown.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case err != nil && paused:
			continue
		case err != nil:
			return err
		case next.ClusterUID() != w.target.clusterUID && w.target.clusterUID != "":
			return errors.New("the store was restored or set up anew, so it may have lost the change")
		}
		if err := w.judge(ctx, w.rollout, seen, next); err != nil {
			return err
		}
		seen = next
	}
	return nil
}

// judge applies the changes between two snapshots of the reports to r.
func (w *rolloutWatch) judge(ctx context.Context, r *rollout, seen, reports *client.Snapshot) error {
	events := w.changes(seen, reports)
	err := w.session.WhileUnavailable(ctx, func() error {
		err := readSpans(ctx, w.session.Client, r.target, events)
		if !errors.Is(err, client.ErrCompacted) {
			return err
		}
		// A server follows a span that has not been read yet, and the target revision is gone. The newest revision takes its
		// place, for all servers.
		now, err := w.session.Client.Range(ctx, client.Prefix(w.prefix), client.CountOnly())
		if err != nil {
			return err
		}
		r.target.revision = now.Revision
		clear(r.target.spans)
		events = append(events, w.changes(&client.Snapshot{}, reports)...)
		return readSpans(ctx, w.session.Client, r.target, events)
	})
	if err != nil {
		return err
	}
	for _, e := range events {
		r.apply(e)
	}
	return nil
}

func (w *rolloutWatch) changes(seen, reports *client.Snapshot) (events []reportEvent) {
	for e := range reports.Changes(seen) {
		events = append(events, reportEventOf(w.prefix, e))
	}
	return events
}

// readSpans adds the spans of the reports to t, unless it has them.
func readSpans(ctx context.Context, c *client.Client, t target, events []reportEvent) error {
	missing := map[keyset.Span]bool{}
	for _, e := range events {
		for _, span := range e.report.spans() {
			if _, known := t.spans[span]; !known {
				missing[span] = true
			}
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var mu sync.Mutex
	var reads sync.WaitGroup
	slots := make(chan struct{}, concurrentSpanReads)
	for span := range missing {
		slots <- struct{}{}
		reads.Go(func() {
			defer func() { <-slots }()
			var summary spanSummary
			for kv, err := range c.List(ctx, span.Client(), client.AtRevision(t.revision), client.KeysOnly()) {
				if err != nil {
					fail(fmt.Errorf("cannot read %s, which a server follows: %w", subcommand.KeyText(span.Key), err))
					return
				}
				summary = spanSummary{summary.count + 1, max(summary.lastModified, kv.ModRevision)}
			}
			mu.Lock()
			defer mu.Unlock()
			t.spans[span] = summary
		})
	}
	reads.Wait()
	return context.Cause(ctx)
}

// verdict returns the command's error. err is the result of run, whose context waiting has ended after limit or with ctx.
func (w *rolloutWatch) verdict(ctx, waiting context.Context, limit time.Duration, err error) error {
	switch {
	case err == nil && w.failures() > 0:
		return fmt.Errorf("the rollout has failed on %d of %d servers", w.failures(), w.needed())
	case err == nil:
		w.session.Logf("%s", w.progress())
		return nil
	case ctx.Err() != nil:
		return subcommand.ErrInterrupted
	case waiting.Err() == nil:
		return err
	}
	reason := w.progress()
	if len(w.servers) == 0 {
		reason = "no server reports below " + subcommand.KeyText(w.prefix)
	}
	if outage := w.outage.Load(); outage != nil && *outage != nil {
		reason += fmt.Sprintf(", and the reports cannot be watched: %v", *outage)
	}
	w.session.Logf("timed out after %v: %s", limit, reason)
	return subcommand.ErrNo
}

func printServers(s *subcommand.Session, servers []server) error {
	var rows []string
	for _, server := range servers {
		row := subcommand.KeyText(server.Name) + "\t" + server.State + "\t" + server.Detail
		if s.Output == "json" {
			object, _ := json.Marshal(server) // it has only strings and numbers
			row = string(object)
		}
		rows = append(rows, row)
	}
	if s.Output != "json" && len(rows) > 0 {
		rows = term.Table(term.Cells("SERVER\tSTATE\tDETAIL", rows), 0) // not cut to the terminal's width
	}
	return s.Print(nil, rows...)
}
