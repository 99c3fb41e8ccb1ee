package mvcc

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// retentionModel has every event ever, and says which of them each rule must keep. It does all
// work at once, without limits.
type retentionModel struct {
	history map[string][]*kvpb.Event // of each key, oldest first
	rules   map[ruleName]*modelRule
	times   map[int64]int64 // of revisions
}

type ruleName struct {
	prefix string
	bucket bool
}

type modelRule struct {
	retained.Policy
	since int64
	from  map[string]int // the first version of a key's history that is kept
}

func newRetentionModel() *retentionModel {
	return &retentionModel{history: map[string][]*kvpb.Event{}, rules: map[ruleName]*modelRule{}, times: map[int64]int64{}}
}

func isDelete(e *kvpb.Event) bool { return e.Type == kvpb.Event_DELETE }

func positionOf(e *kvpb.Event) api.Position {
	return api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}
}

// lists calls fn with each key's history and each rule that covers it.
func (m *retentionModel) lists(fn func(name ruleName, r *modelRule, key string, all []*kvpb.Event)) {
	for name, r := range m.rules {
		for key, all := range m.history {
			if strings.HasPrefix(key, name.prefix) {
				fn(name, r, key, all)
			}
		}
	}
}

func (m *retentionModel) add(events []*kvpb.Event) {
	for _, e := range events {
		e = &kvpb.Event{Type: e.Type, Kv: e.Kv, Sub: e.Sub, Expired: e.Expired, Purged: e.Purged}
		changed := string(e.Kv.Key)
		m.history[changed], m.times[e.Kv.ModRevision] = append(m.history[changed], e), e.Kv.TimeNanos
		m.lists(func(name ruleName, r *modelRule, key string, all []*kvpb.Event) {
			if key == changed && name.bucket && (e.Expired || e.Purged) {
				r.from[key] = len(all) - 1
			}
			r.from[key] = max(r.from[key], len(all)-int(r.Versions))
		})
	}
}

func (m *retentionModel) set(name ruleName, p retained.Policy, revision int64) {
	switch r := m.rules[name]; {
	case p.Versions == 0:
		delete(m.rules, name)
	case r != nil:
		r.Policy = p
	default:
		r = &modelRule{Policy: p, since: revision, from: map[string]int{}}
		for key, all := range m.history {
			if r.from[key] = len(all) - 1; isDelete(all[len(all)-1]) {
				r.from[key]++
			}
		}
		m.rules[name] = r
	}
}

func (m *retentionModel) purge(lower, end []byte) {
	m.lists(func(_ ruleName, r *modelRule, key string, all []*kvpb.Event) {
		if contains(lower, end, []byte(key)) {
			r.from[key] = max(r.from[key], len(all)-1)
		}
	})
}

// sweep removes what is too old or too much.
func (m *retentionModel) sweep(now int64) {
	over := func(time, millis int64) bool { return millis > 0 && time+millis*1e6 <= now }
	m.lists(func(_ ruleName, r *modelRule, key string, all []*kvpb.Event) {
		from, last := max(r.from[key], len(all)-int(r.Versions)), len(all)-1
		for ; from < last; from++ {
			replaced := all[from+1].Kv.TimeNanos
			if isDelete(all[from]) {
				replaced = all[from].Kv.TimeNanos
			}
			if !over(replaced, r.ReplacedForMillis) && !over(cmp.Or(all[from].Kv.TimeNanos, replaced), r.MaxAgeMillis) {
				break
			}
		}
		if r.from[key] = from; isDelete(all[last]) && over(all[last].Kv.TimeNanos, r.DeletedForMillis) {
			r.from[key] = len(all)
		}
	})
}

// keys are those that ever existed in a range, in order.
func (m *retentionModel) keys(lower, end []byte) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.history)), func(key string) bool { return !contains(lower, end, []byte(key)) })
}

// at is a key's record at a revision, or nil.
func (m *retentionModel) at(key string, revision int64) *kvpb.KeyValue {
	for _, e := range slices.Backward(m.history[key]) {
		if e.Kv.ModRevision <= revision && isDelete(e) {
			return nil
		} else if e.Kv.ModRevision <= revision {
			return e.Kv
		}
	}
	return nil
}

// revisionAt is the revision at a time.
func (m *retentionModel) revisionAt(time int64) int64 {
	revision := int64(1)
	for r, t := range m.times {
		if t <= time {
			revision = max(revision, r)
		}
	}
	return revision
}

// firstKept is the index of the oldest version of a key that any rule keeps.
func (m *retentionModel) firstKept(key string) int {
	first := len(m.history[key])
	for name, r := range m.rules {
		if strings.HasPrefix(key, name.prefix) {
			first = min(first, r.from[key])
		}
	}
	return first
}

// firstReadable is the index of the oldest version of a key that compaction or a rule keeps.
func (m *retentionModel) firstReadable(key string, compacted int64) int {
	first, current := m.firstKept(key), m.at(key, compacted)
	for i, e := range m.history[key] {
		if e.Kv.ModRevision > compacted || e.Kv == current {
			return min(first, i)
		}
	}
	return first
}
