package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/exp/trace"
)

// activity is something that took a server at least activityMin: a region that the code marks, a garbage
// collection, or a goroutine's wait for a processor.
type activity struct {
	name string
	span
}

const activityMin = 2 * time.Millisecond

// trace records execution traces of our nodes for a while, if --traces asks for them. The caller calls wait afterwards.
func (b *bench) trace(ctx context.Context, s system, row string, d time.Duration) (wait func() ([]activity, error)) {
	k := oursIn(s)
	if k == nil || b.traces == "" {
		return func() ([]activity, error) { return nil, nil }
	}
	roles, err := k.roles(ctx)
	nodes, done := k.group.nodes().procs, make(chan error, 1)
	path := func(i int) string {
		return filepath.Join(b.traces, s.name(), strings.ReplaceAll(row, "/", "-")+"."+roles[i]+".trace")
	}
	if err != nil {
		return func() ([]activity, error) { return nil, err }
	}
	go func() {
		done <- inParallel(len(nodes), func(i int) error {
			return download(ctx, fmt.Sprintf("http://%s/debug/pprof/trace?seconds=%g", k.profiled[nodes[i].name], d.Seconds()), path(i))
		})
	}()
	return func() (all []activity, err error) {
		if err := <-done; err != nil {
			return nil, err
		}
		for i := range nodes {
			found, err := readActivities(path(i), strings.TrimSuffix(roles[i], "-2"))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path(i), err)
			}
			all = append(all, found...)
		}
		return all, nil
	}
}

func readActivities(path, role string) ([]activity, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	events, err := trace.NewReader(bufio.NewReader(f))
	if err != nil {
		return nil, err
	}
	t := tracker{role: role, open: map[openActivity]trace.Time{}}
	for {
		e, err := events.ReadEvent()
		if errors.Is(err, io.EOF) {
			return t.found, nil
		} else if err != nil {
			return nil, err
		}
		t.take(e)
	}
}

// tracker pairs the events of one trace.
type tracker struct {
	role  string
	clock trace.ClockSnapshot
	open  map[openActivity]trace.Time
	found []activity
}

type openActivity struct {
	name      string
	goroutine trace.GoID
}

func (t *tracker) take(e trace.Event) {
	switch kind := e.Kind(); kind {
	case trace.EventSync:
		if c := e.Sync().ClockSnapshot; c != nil {
			t.clock = *c
		}
	case trace.EventRegionBegin, trace.EventRegionEnd:
		t.mark(openActivity{e.Region().Type, e.Goroutine()}, kind == trace.EventRegionBegin, e.Time())
	case trace.EventRangeBegin, trace.EventRangeEnd:
		if e.Range().Name == "GC concurrent mark phase" {
			t.mark(openActivity{name: "garbage collection"}, kind == trace.EventRangeBegin, e.Time())
		}
	case trace.EventStateTransition:
		if s := e.StateTransition(); s.Resource.Kind == trace.ResourceGoroutine {
			if from, to := s.Goroutine(); from != to && (from == trace.GoRunnable || to == trace.GoRunnable) {
				t.mark(openActivity{"scheduling delay", s.Resource.Goroutine()}, to == trace.GoRunnable, e.Time())
			}
		}
	default:
	}
}

func (t *tracker) mark(a openActivity, begins bool, at trace.Time) {
	if begins {
		t.open[a] = at
		return
	}
	if began, ok := t.open[a]; ok && at.Sub(began) >= activityMin {
		wall := func(at trace.Time) time.Time { return t.clock.Wall.Add(at.Sub(t.clock.Trace)) }
		t.found = append(t.found, activity{t.role + ": " + a.name, span{wall(began), wall(at)}})
	}
	delete(t.open, a)
}

// suspect is how one kind of activity relates to the slowest 1% of the requests. It is a likely cause
// if it covers much more of their time than of all time.
type suspect struct {
	Name    string        `json:"name"`
	Count   int           `json:"count"`
	Longest time.Duration `json:"longestNanos"`
	OfAll   float64       `json:"shareOfAllTime"`
	OfTail  float64       `json:"shareOfTailTime"`
}

// explainTail returns a suspect for each kind of activity, the one that covers most of the tail first.
func explainTail(activities []activity, timings []timing, window span) (suspects []suspect) {
	if len(activities) == 0 || len(timings) == 0 {
		return nil
	}
	byName := map[string][]span{}
	for _, a := range activities {
		byName[a.name] = append(byName[a.name], a.span)
	}
	var requests []span
	for _, s := range timings {
		requests = append(requests, s.span)
		if s.sent.Sub(s.from) >= activityMin {
			byName["driver: late request"] = append(byName["driver: late request"], span{s.from, s.sent})
		}
	}
	longestFirst := func(a, b span) int { return cmp.Compare(b.length(), a.length()) }
	slices.SortFunc(requests, longestFirst)
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		spans := byName[name]
		all := union(spans)
		suspects = append(suspects, suspect{name, len(spans), slices.MinFunc(spans, longestFirst).length(),
			covered([]span{window}, all), covered(requests[:len(requests)/100+1], all)})
	}
	slices.SortStableFunc(suspects, func(a, b suspect) int { return cmp.Compare(b.OfTail, a.OfTail) })
	return suspects
}

// union joins spans that overlap.
func union(spans []span) (all []span) {
	for _, s := range slices.SortedFunc(slices.Values(spans), func(a, b span) int { return a.from.Compare(b.from) }) {
		if last := len(all) - 1; last < 0 || s.from.After(all[last].to) {
			all = append(all, s)
		} else if s.to.After(all[last].to) {
			all[last].to = s.to
		}
	}
	return all
}

// covered is the share of the time of spans that lies within by, which are disjoint.
func covered(spans, by []span) float64 {
	var total, within time.Duration
	for _, s := range spans {
		total += s.length()
		for _, b := range by {
			within += max(0, min(s.length(), b.length(), s.to.Sub(b.from), b.to.Sub(s.from)))
		}
	}
	return over(within.Seconds(), total.Seconds())
}

// tailGrid shows the suspects of the first repeat.
func tailGrid(r *report) [][]string {
	lines := [][]string{{"row", "system", "activity of 2 ms or more", "count", "longest ms", "% of all time", "% of the time of the slowest 1%"}}
	for _, row := range r.withRow("latency-") {
		for _, system := range systemNames {
			if list := r.Results[row][system]; list != nil {
				for _, s := range list[0].Tail {
					lines = append(lines, []string{row, system, s.Name, strconv.Itoa(s.Count), short(s.Longest.Seconds() * 1000), short(s.OfAll * 100), short(s.OfTail * 100)})
				}
			}
		}
	}
	if len(lines) == 1 {
		return nil
	}
	return lines
}
