package mvcc

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// observe checks how many versions each rule has removed against the model's bounds, and tells
// the model. While no sweep is due, all that have expired must be gone.
func (r modelReader) observe() {
	settled := !r.p.SweepDue(r.m.now)
	must(r.t, r.p.readRetained(func(reader *retention.Reader) error {
		for name, rule := range r.m.rules {
			stored := reader.Rules.Find(name.prefix, name.bucket)
			if stored == nil {
				r.fatalf("the rule %v is missing", name)
			}
			for key, l := range rule.lists {
				got, err := reader.Key(stored, []byte(key))
				if err != nil {
					return err
				}
				all := r.m.history[key]
				gone := len(all) - len(got)
				if gone < max(l.gone, l.purged) || gone > max(l.gone, l.purged, l.expired, l.purging) || settled && r.m.expire(rule, key, gone, !rule.version3) > gone {
					r.fatalf("rule %v %+v has %d versions of %q, settled %v; of these %d, %+v:\n%.200v", name, rule.Policy, len(got), key, settled, len(all), l, all[max(min(gone, l.gone)-1, 0):])
				}
				if gone > l.gone {
					l.purged = max(l.purged, min(gone, l.purging))
				}
				rule.lists[key] = modelList{gone: gone, expired: l.expired, purged: l.purged}
			}
		}
		return nil
	}))
	r.observeQuotas()
	if settled && r.p.DiscardTS != r.p.compactedTS {
		r.fatalf("no sweep is due, but compaction to %d is held back at %d", r.p.compactedTS, r.p.DiscardTS)
	}
}

func (r modelReader) retention() {
	want := &kvpb.RetentionResponse{Revision: r.p.Revision}
	for _, name := range sortedRules(r.m) {
		rule := r.m.rules[name]
		shown := &kvpb.RetentionRule{Prefix: []byte(name.prefix), Bucket: name.bucket, Versions: rule.Versions, ForMillis: rule.ReplacedForMillis, Revision: rule.since}
		for key := range rule.lists {
			for _, v := range r.m.kept(rule, key) {
				if !r.m.isLive(v) {
					shown.Retained, shown.RetainedBytes = shown.Retained+1, shown.RetainedBytes+int64(len(key)+len(v.Kv.Value))
				}
			}
		}
		want.Rules = append(want.Rules, shown)
	}
	got, err := r.p.Retention(nil)
	r.same("rules", got, err, want, nil)
}

// someRange is often that of a rule.
func (r modelReader) someRange() (key, end []byte) {
	prefix := oneOf(r.g, somePrefixes...)
	if r.g.chance(50) || prefix == "\xff" {
		return r.g.bounds(40)
	}
	end = []byte(prefix)
	end[len(end)-1]++
	return []byte(prefix), end
}

// allVersions reads all pages.
func allVersions(t *testing.T, p *Published, ask *kvpb.VersionsRequest) (events []*kvpb.Event, truncated bool) {
	for {
		page, err := p.Versions(ask)
		must(t, err)
		for _, e := range page.Events {
			events = append(events, asRetained(e))
		}
		if !page.More {
			return events, page.Truncated
		}
		last := page.Events[len(page.Events)-1]
		if n := int(ask.Limit); n > 0 && len(page.Events) > n && positionOf(page.Events[n-1]) != positionOf(last) {
			t.Fatalf("a page of %v has %d events", ask, len(page.Events))
		}
		ask.Before = &kvpb.Position{Revision: last.Kv.ModRevision, Sub: last.Sub}
	}
}

func (r modelReader) versions(key, end []byte) {
	ask := &kvpb.VersionsRequest{Key: key, RangeEnd: end, Limit: oneOf[int64](r.g, 0, 0, 7, 30), MaxBytes: oneOf[int64](r.g, 0, 0, 2000), PrevKv: r.g.chance(50)}
	got, truncated := allVersions(r.t, r.p, ask)
	var want []*kvpb.Event
	for _, k := range r.m.keysEver(key, end) {
		all, first := r.m.history[k], r.m.firstReadable(k)
		for i := first; i < len(all); i++ {
			e := asRetained(all[i].Event)
			prev := i - 1 // the last version before the revision
			for prev >= first && all[prev].Kv.ModRevision == e.Kv.ModRevision {
				prev--
			}
			if ask.PrevKv && prev >= first && !isDelete(all[prev].Event) && e.Kv.Version != 1 {
				e.PrevKv = all[prev].Kv
			}
			want = append(want, e)
		}
		if !truncated && first > 0 && !r.m.deletedBeforeARule(all[first-1].Event) {
			r.fatalf("versions %v are not truncated, but lack %.300v", ask, all[first-1])
		}
	}
	slices.SortFunc(want, func(a, b *kvpb.Event) int { return cmp.Or(positionOf(b).Compare(positionOf(a)), byKey(a, b)) })
	r.sameVersions(ask, got, want)
	if truncated && r.p.Compacted <= 1 {
		r.fatalf("versions %v are truncated", ask)
	}
	if len(want) > 0 {
		r.versionsAfter(ask, want)
	}
}

// versionsAfter repeats a request for only the newer half of its events.
func (r modelReader) versionsAfter(ask *kvpb.VersionsRequest, all []*kvpb.Event) {
	ask.Before, ask.AfterRevision = nil, all[len(all)/2].Kv.ModRevision
	got, truncated := allVersions(r.t, r.p, ask)
	r.sameVersions(ask, got, slices.DeleteFunc(all, func(e *kvpb.Event) bool { return e.Kv.ModRevision <= ask.AfterRevision }))
	if truncated && ask.AfterRevision >= r.p.Compacted {
		r.fatalf("versions %v are truncated", ask)
	}
	for _, k := range r.m.keysEver(ask.Key, ask.RangeEnd) {
		if first := r.m.firstReadable(k); !truncated && first > 0 && r.m.history[k][first-1].Kv.ModRevision > ask.AfterRevision {
			r.fatalf("versions %v are not truncated, but lack %.300v", ask, r.m.history[k][first-1])
		}
	}
}

// sameVersions reports the first difference.
func (r modelReader) sameVersions(ask any, got, want []*kvpb.Event) {
	r.t.Helper()
	for i := range max(len(got), len(want)) {
		if a, b := got[i:min(i+1, len(got))], want[i:min(i+1, len(want))]; !sameEvents(a, b) {
			r.fatalf("%T %v, number %d of %d, want %d:\n got %.500v\nwant %.500v", ask, ask, i, len(got), len(want), a, b)
		}
	}
}

func (m *model) deletedBeforeARule(e *kvpb.Event) bool {
	for name, rule := range m.rules {
		if strings.HasPrefix(string(e.Kv.Key), name.prefix) && isDelete(e) && e.Kv.ModRevision <= rule.since {
			return true
		}
	}
	return false
}

func (r modelReader) rangeAt(key, end []byte) {
	revision := max(1, r.p.Revision-int64(r.g.ExpFloat64()*40))
	ask := &kvpb.RangeAtRequest{Key: key, RangeEnd: end, Revision: revision, Limit: oneOf[int64](r.g, 0, 0, 2, 20)}
	if r.g.chance(50) && r.m.since != 0 {
		ask.Revision, ask.TimeNanos = 0, min(r.someTime(), r.m.now)
		revision = r.m.revisionAt(ask.TimeNanos)
	}
	if r.m.skipped[ask.Revision] {
		if page, err := r.p.RangeAt(ask, 0); api.KindOf(err) != api.KindCompacted {
			r.fatalf("range %v at a skipped revision: %.300v, %v", ask, page, err)
		}
		return
	}
	var got, want []*kvpb.KeyValue
	for _, k := range r.m.states[revision].keys(key, end) {
		want = append(want, withoutOwner(r.m.states[revision][k]))
	}
	for next, more := ask, true; more; {
		page, err := r.p.RangeAt(next, 0)
		if api.KindOf(err) == api.KindCompacted && (next == ask || ask.TimeNanos == 0) && r.m.mayRefuse(ask, revision) {
			return
		}
		if err != nil {
			r.fatalf("range %v at revision %d: %v", next, revision, err)
		}
		for _, kv := range page.Kvs {
			got = append(got, withoutOwner(kv))
		}
		more = page.More
		if more {
			next = &kvpb.RangeAtRequest{Key: append(slices.Clone(got[len(got)-1].Key), 0), RangeEnd: end, Revision: page.AtRevision, Limit: ask.Limit}
		}
	}
	if !sameMessages(got, want) {
		r.fatalf("range %v at revision %d:\n got %.300v\nwant %.300v", ask, revision, got, want)
	}
}

// mayRefuse is false if the revision is not compacted, or if a rule of the whole range that is
// older than it keeps the version that each of its keys had then.
func (m *model) mayRefuse(ask *kvpb.RangeAtRequest, revision int64) bool {
	empty := ask.RangeEnd != nil && !keyspace.Contains(ask.Key, ask.RangeEnd, ask.Key)
	if ask.TimeNanos != 0 && (ask.TimeNanos < m.since && (m.timeOf(revision) == 0 || revision == m.restored) || empty) {
		return true
	}
	if revision >= m.compacted {
		return false
	}
	for name, rule := range m.rules {
		enough := rule.since < revision && strings.HasPrefix(string(ask.Key), name.prefix) &&
			(ask.RangeEnd == nil || strings.HasPrefix(string(ask.RangeEnd), name.prefix))
		for key, l := range rule.lists {
			if all := m.history[key]; l.gone > 0 {
				lost := all[l.gone-1]
				enough = enough && (isDelete(lost.Event) && lost.Kv.ModRevision <= revision || l.gone < len(all) && all[l.gone].Kv.ModRevision <= revision)
			}
		}
		if enough {
			return false
		}
	}
	return true
}

func (r modelReader) buckets() {
	var names []*kvpb.Bucket
	for _, name := range slices.Compact(slices.Clone(someBuckets)) {
		b := r.m.bucket(name)
		info, err := r.p.BucketInfo(auth.System, &kvpb.BucketInfoRequest{Name: name})
		if b == nil {
			r.same(name, info, err, nil, &api.Error{Kind: api.KindNotFound})
			continue
		}
		must(r.t, err)
		names = append(names, &kvpb.Bucket{Name: name})
		r.bucketInfo(b, info.Bucket)
		r.bucketGets(b)
		r.bucketEntries(b, &kvpb.BucketEntriesRequest{Bucket: name})
		r.bucketEntries(b, &kvpb.BucketEntriesRequest{
			Bucket: name, Filters: [][]byte{r.g.filter(name), r.g.filter(name)}[:r.g.IntN(3)], LastOnly: r.g.chance(50),
			After: oneOf(r.g, nil, &kvpb.Position{Revision: r.g.rev()}), Limit: r.g.Int64N(6), MaxBytes: oneOf[int64](r.g, 0, 1, 300),
		})
	}
	list, err := r.p.BucketList(auth.System, &kvpb.BucketListRequest{NamesOnly: true})
	r.same("buckets", list, err, &kvpb.BucketListResponse{Revision: r.p.Revision, Buckets: names, Total: int64(len(names))}, nil)
}

func (r modelReader) bucketInfo(b *modelRule, got *kvpb.Bucket) {
	all := r.m.entries(b, &kvpb.BucketEntriesRequest{})
	want, keys := &kvpb.BucketState{LastRevision: got.State.LastRevision}, map[string]bool{}
	for i, e := range all {
		if e.Expired && b.bucket.Settings.ExpiryMarkerMillis == 0 && e.Kv.ModRevision > r.m.untallied {
			delete(keys, string(e.Kv.Key))
		} else {
			keys[string(e.Kv.Key)] = true
			want.Entries, want.Bytes = want.Entries+1, want.Bytes+int64(len(e.Kv.Key)+len(e.Kv.Value))
		}
		want.Keys = int64(len(keys))
		if i == 0 {
			want.FirstRevision, want.FirstNanos = e.Kv.ModRevision, e.Kv.TimeNanos
		}
		if e.Kv.ModRevision >= want.LastRevision {
			want.LastRevision, want.LastNanos = e.Kv.ModRevision, e.Kv.TimeNanos
		}
	}
	if want.Entries == 0 {
		want = &kvpb.BucketState{LastRevision: want.LastRevision}
	}
	want.Adopting = got.State.Adopting && r.p.SweepDue(0)
	r.same("bucket", got, nil, &kvpb.Bucket{Name: b.bucket.Name, Settings: b.bucket.Settings, Id: b.bucket.Id, CreatedNanos: b.bucket.CreatedNanos, State: want}, nil)
}

func (r modelReader) bucketGets(b *modelRule) {
	get := func(key string, revision int64, want *kvpb.Event) {
		ask := &kvpb.BucketGetRequest{Bucket: b.bucket.Name, Key: []byte(key), Revision: revision}
		got, err := r.p.BucketGet(auth.System, ask)
		r.same(ask, got.GetEntry().GetEvent(), err, want, nil)
	}
	for _, key := range slices.Sorted(maps.Keys(b.lists)) {
		want, _ := r.m.lastEntry(b, key)
		get(key, 0, want)
	}
	all := append(r.m.entries(b, &kvpb.BucketEntriesRequest{}), nil)
	for range 3 {
		key, revision := oneOf(r.g, "", r.g.bucketKey(b.bucket.Name)), cmp.Or(oneOf(r.g, all...).GetKv().GetModRevision(), r.g.rev())
		get(key, revision, all[slices.IndexFunc(all, func(e *kvpb.Event) bool {
			return e == nil || e.Kv.ModRevision == revision && (key == "" || string(e.Kv.Key) == key)
		})])
	}
}

// bucketEntries reads all pages. If the request names a revision, the model is as of that.
func (r modelReader) bucketEntries(b *modelRule, ask *kvpb.BucketEntriesRequest) {
	want := r.m.entries(b, ask)
	var got []*kvpb.Event
	for ask.Count = true; ; {
		page, err := r.p.BucketEntries(ask)
		if errors.Is(err, errValueMoved) && valuesMoved(r.t, r.p, ask.Revision) {
			return
		}
		if err != nil || page.Count != int64(len(want)-len(got)) || page.BucketId != b.bucket.Id {
			r.fatalf("entries %v: %.1000v, %v; want %d after %d", ask, page, err, len(want), len(got))
		}
		for _, e := range page.Entries {
			got = append(got, e.Event)
		}
		if !page.More {
			break
		}
		at := positionOf(got[len(got)-1])
		ask.Revision, ask.After = page.Revision, &kvpb.Position{Revision: at.Revision, Sub: at.Sub}
	}
	r.sameVersions(ask, got, want)
}
