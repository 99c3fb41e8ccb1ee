package mvcc

import (
	flags "flag"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

var retentionSeeds = flags.Int("retention-seeds", 24, "runs of the retention model tests")

// check compares the machine with the model.
func (r *retentionRun) check() {
	if got := r.Published().rules.Len(); got != len(r.model.rules) {
		r.t.Fatalf("%d rules, want %d", got, len(r.model.rules))
	}
	for rule := range r.Published().rules.All() {
		if r.g.chance(40) {
			r.checkRule(rule)
		}
	}
	r.checkVersions(r.g.bounds(50))
	for range 3 {
		r.checkRangeAt(r.someRange())
	}
}

// someRange is often within a rule.
func (r *retentionRun) someRange() (key, end []byte) {
	if r.g.chance(60) {
		return r.g.bounds(30)
	}
	prefix := somePrefixes[r.g.IntN(len(somePrefixes)-1)]
	end = []byte(prefix)
	end[len(end)-1]++
	return []byte(prefix), end
}

func (r *retentionRun) eventsOf(reader *retained.Reader, versions []*retained.Version) (events []*kvpb.Event) {
	for _, v := range versions {
		e := eventOf(v)
		var err error
		e.Kv, err = keyValueOf(reader, v, true)
		r.must(err)
		events = append(events, e)
	}
	return events
}

// list is what a rule has of a key, oldest first.
func (r *retentionRun) list(name ruleName, key string) (events []*kvpb.Event) {
	r.must(r.Published().readRetained(0, func(reader *retained.Reader) error {
		versions, err := reader.Key(reader.Rules.Find(name.prefix, name.bucket), []byte(key))
		slices.Reverse(versions)
		events = r.eventsOf(reader, versions)
		return err
	}))
	return events
}

func (r *retentionRun) checkRule(rule *retained.Rule) {
	name := ruleName{rule.Prefix, rule.Bucket}
	var counts retained.Counts
	var kept []*kvpb.Event
	for key, all := range r.model.history {
		if !strings.HasPrefix(key, name.prefix) {
			continue
		}
		got, want := r.list(name, key), all[r.model.rules[name].from[key]:]
		if !r.exact && len(got) > len(want) && len(got) <= len(all) {
			want = all[len(all)-len(got):]
		}
		if !sameEvents(got, want) {
			r.t.Fatalf("at entry %d, rule %+v has of %q\n%v\nnot\n%v", r.Published().Index, rule, key, got, want)
		}
		kept = append(kept, got...)
		for i, e := range got {
			size, newest := int64(len(key)+len(e.Kv.Value)), i == len(got)-1
			switch {
			case newest && isDelete(e):
				counts.Deleted++
			case newest && !rule.Bucket:
				continue
			case newest:
				counts.Keys, counts.LiveBytes = counts.Keys+1, counts.LiveBytes+size
			}
			counts.Versions, counts.Bytes = counts.Versions+1, counts.Bytes+size
		}
	}
	if !rule.Adopting() && rule.Counts != counts {
		r.t.Fatalf("at entry %d, rule %q counts %+v, not %+v", r.Published().Index, rule.Prefix, rule.Counts, counts)
	}
	r.checkOrdered(rule, kept)
}

func byPosition(a, b *kvpb.Event) int {
	if order := positionOf(a).Compare(positionOf(b)); order != 0 {
		return order
	}
	return strings.Compare(string(a.Kv.Key), string(b.Kv.Key))
}

func (r *retentionRun) checkOrdered(rule *retained.Rule, kept []*kvpb.Event) {
	g := r.g
	q := retained.Query{Limit: 1 + g.IntN(4), NewestOnly: g.chance(40)}
	if g.chance(50) {
		q.After, q.Through = api.Position{Revision: g.rev() - 5, Sub: int64(g.IntN(2))}, g.rev()*int64(g.IntN(2))
		q.After.Revision = max(q.After.Revision, 0)
	}
	if g.chance(40) {
		q.Key, q.End = g.bounds(70)
	}
	want := slices.DeleteFunc(kept, func(e *kvpb.Event) bool {
		all := r.model.history[string(e.Kv.Key)]
		return !positionOf(e).After(q.After) || q.Through > 0 && e.Kv.ModRevision > q.Through ||
			q.Key != nil && !contains(q.Key, q.End, e.Kv.Key) || q.NewestOnly && e.Kv.ModRevision != all[len(all)-1].Kv.ModRevision
	})
	slices.SortFunc(want, byPosition)
	var got []*kvpb.Event
	r.must(r.Published().readRetained(0, func(reader *retained.Reader) error {
		if n, err := reader.Count(rule, q); err != nil || n != int64(len(want)) {
			r.t.Fatalf("rule %q counts %d for %+v, not %d: %v", rule.Prefix, n, q, len(want), err)
		}
		for page, more := q, true; more; {
			versions, rest, err := reader.Ordered(rule, page)
			if err != nil {
				return err
			}
			if got, more = append(got, r.eventsOf(reader, versions)...), rest; more {
				page.After = versions[len(versions)-1].Position()
			}
		}
		return nil
	}))
	if !sameEvents(got, want) {
		r.t.Fatalf("rule %q has for %+v\n%v\nnot\n%v", rule.Prefix, q, got, want)
	}
}

// allVersions reads all pages.
func (r *retentionRun) allVersions(ask *kvpb.VersionsRequest) (events []*kvpb.Event, truncated bool) {
	for {
		page, err := r.Published().Versions(ask)
		r.must(err)
		if events = append(events, page.Events...); !page.More {
			return events, page.Truncated
		}
		last := page.Events[len(page.Events)-1]
		if n := int(ask.Limit); n > 0 && len(page.Events) > n && positionOf(page.Events[n-1]) != positionOf(last) {
			r.t.Fatalf("a page of %v has %d events", ask, len(page.Events))
		}
		ask.Before = &kvpb.Position{Revision: last.Kv.ModRevision, Sub: last.Sub}
	}
}

func (r *retentionRun) checkVersions(key, end []byte) {
	g, p := r.g, r.Published()
	ask := &kvpb.VersionsRequest{Key: key, RangeEnd: end, Limit: int64(g.IntN(12)), MaxBytes: int64(g.IntN(2) * g.IntN(900)), PrevKv: g.chance(50)}
	got, truncated := r.allVersions(ask)
	var want []*kvpb.Event
	for _, k := range r.model.keys(key, end) {
		all, first := r.model.history[k], r.model.firstReadable(k, p.Compacted)
		if !r.exact {
			n := len(slices.DeleteFunc(slices.Clone(got), func(e *kvpb.Event) bool { return string(e.Kv.Key) != k }))
			first = max(min(first, len(all)-n), 0)
		}
		for i := first; i < len(all); i++ {
			e := &kvpb.Event{Type: all[i].Type, Kv: all[i].Kv, Sub: all[i].Sub, Expired: all[i].Expired, Purged: all[i].Purged}
			if ask.PrevKv && i > first && !isDelete(all[i-1]) {
				e.PrevKv = all[i-1].Kv
			}
			want = append(want, e)
		}
		if !truncated && first > 0 && !r.deletedBeforeARule(k, all[first-1]) {
			r.t.Fatalf("at entry %d, versions %v are not truncated, but lack %v", p.Index, ask, all[first-1])
		}
	}
	slices.SortFunc(want, func(a, b *kvpb.Event) int {
		if positionOf(a) == positionOf(b) {
			return byPosition(a, b)
		}
		return byPosition(b, a)
	})
	if !sameEvents(got, want) || truncated && p.Compacted <= 1 {
		r.t.Fatalf("at entry %d, compacted %d, versions %v, truncated %v:\n got %v\nwant %v", p.Index, p.Compacted, ask, truncated, got, want)
	}
}

func (r *retentionRun) deletedBeforeARule(key string, e *kvpb.Event) bool {
	for name, rule := range r.model.rules {
		if strings.HasPrefix(key, name.prefix) && isDelete(e) && e.Kv.ModRevision <= rule.since {
			return true
		}
	}
	return false
}

func (r *retentionRun) checkRangeAt(key, end []byte) {
	g, p := r.g, r.Published()
	revision := max(1, p.Revision-int64(g.ExpFloat64()*20))
	ask := &kvpb.RangeAtRequest{Key: key, RangeEnd: end, Revision: revision, Limit: int64(g.IntN(3))}
	if g.chance(50) && p.Time != 0 {
		ask.Revision, ask.TimeNanos = 0, p.Time-int64(g.ExpFloat64()*20e6)
		revision = r.model.revisionAt(ask.TimeNanos)
	}
	var got, want []*kvpb.KeyValue
	for _, k := range r.model.keys(key, end) {
		if kv := r.model.at(k, revision); kv != nil {
			want = append(want, kv)
		}
	}
	for next := ask; ; {
		page, err := p.RangeAt(next, 0)
		if api.KindOf(err) == api.KindCompacted && (next == ask || ask.TimeNanos == 0) && r.mayRefuse(ask, revision) {
			return
		}
		if err != nil {
			r.t.Fatalf("at entry %d, range %v at revision %d: %v", p.Index, next, revision, err)
		}
		if got = append(got, page.Kvs...); !page.More {
			break
		}
		from := append(slices.Clone(got[len(got)-1].Key), 0)
		next = &kvpb.RangeAtRequest{Key: from, RangeEnd: end, Revision: page.AtRevision, Limit: ask.Limit}
	}
	if !sameKeyValues(got, want) {
		r.t.Fatalf("at entry %d, range %v at revision %d:\n got %v\nwant %v", p.Index, ask, revision, got, want)
	}
}

// mayRefuse is false if the revision is not compacted, or if a rule of the whole range that is
// older than it keeps the version that each of its keys had then.
func (r *retentionRun) mayRefuse(ask *kvpb.RangeAtRequest, revision int64) bool {
	empty := ask.RangeEnd != nil && !contains(ask.Key, ask.RangeEnd, ask.Key)
	if ask.TimeNanos != 0 && (r.model.times[revision] == 0 || empty) {
		return true
	}
	if revision >= r.Published().Compacted {
		return false
	}
	for name, rule := range r.model.rules {
		enough := rule.since < revision && strings.HasPrefix(string(ask.Key), name.prefix) &&
			(ask.RangeEnd == nil || strings.HasPrefix(string(ask.RangeEnd), name.prefix))
		for key, all := range r.model.history {
			if from := rule.from[key]; strings.HasPrefix(key, name.prefix) && from > 0 {
				lost := all[from-1]
				enough = enough && (isDelete(lost) && lost.Kv.ModRevision <= revision || from < len(all) && all[from].Kv.ModRevision <= revision)
			}
		}
		if enough {
			return false
		}
	}
	return true
}
