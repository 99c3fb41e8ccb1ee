package mvcc

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// The model's retention rules. The machine removes versions in steps whose size is its own
// business. So the model has bounds for each key: what may be gone, and what must be. After each
// entry, the test reads what is gone, checks it against the bounds, and tells the model.

// modelVersion is a change of a key, as reads of retained versions show it.
type modelVersion struct {
	*kvpb.Event
	ttl int64 // of a bucket's marker
}

type ruleName struct {
	prefix string
	bucket bool
}

type modelRule struct {
	retention.Policy
	since    int64        // the revision at its creation
	bucket   *kvpb.Bucket // nil for an administrator's rule
	lists    map[string]modelList
	deleting bool
	version3 bool // it existed in cluster version 3
}

// modelList counts versions of a key's history from the oldest.
type modelList struct {
	gone    int // when the test last looked
	expired int // may be gone, because the policy did not keep them at some time
	purging int // may be gone, because the last command was a step of a purge
	purged  int // must be gone, also after a restore
}

// modelStep is what the machine made of a step of a purge or of a bucket's deletion.
type modelStep struct {
	began   int64    // the revision before the operation's first step
	first   []byte   // the key at which the operation began
	next    []byte   // empty after the last step
	deleted []string // keys
	since   int64    // the revision at which the rule of its bucket begins afterwards
	// Set by the model:
	wrong   string // what is wrong with the step
	adopted int64  // keys that the whole purge of a bucket spares
}

func isDelete(e *kvpb.Event) bool { return e.Type == kvpb.Event_DELETE }

func positionOf(e *kvpb.Event) api.Position {
	return api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}
}

// asRetained leaves out what only events and current values have.
func asRetained(e *kvpb.Event) *kvpb.Event {
	return &kvpb.Event{Type: e.Type, Kv: withoutOwner(e.Kv), PrevKv: withoutOwner(e.PrevKv), Sub: e.Sub, Expired: e.Expired, Purged: e.Purged}
}

func withoutOwner(kv *kvpb.KeyValue) *kvpb.KeyValue {
	if kv.GetBucketOwned() || kv.GetOwnTtlMillis() != 0 {
		kv = proto.CloneOf(kv)
		kv.BucketOwned, kv.OwnTtlMillis = false, 0
	}
	return kv
}

// record adds the command's events to the histories of their keys.
func (t *modelTxn) record() {
	for _, e := range t.events {
		key, v := string(e.Kv.Key), modelVersion{asRetained(e), t.markerTTL}
		v.PrevKv = nil
		all := append(slices.Clip(t.m.history[key]), v)
		t.m.history[key] = all
		for name, r := range t.m.rules {
			if l := r.lists[key]; strings.HasPrefix(key, name.prefix) {
				if name.bucket && t.unmarked {
					l.purged = len(all)
				} else if name.bucket && (e.Expired || e.Purged) {
					l.purged = len(all) - 1
				}
				r.lists[key] = l
			}
		}
	}
}

// kept returns the versions that a rule has of a key, oldest first.
func (m *model) kept(r *modelRule, key string) []modelVersion {
	return m.history[key][max(r.lists[key].gone, r.lists[key].purged):]
}

// age notes which versions have become too old or too many.
func (m *model) age() {
	for _, r := range m.rules {
		for key, l := range r.lists {
			l.expired = m.expire(r, key, max(l.gone, l.expired, l.purged), true)
			r.lists[key] = l
		}
	}
}

// expire returns how many versions of a key the policy does not keep now, if from are gone already.
// Without earlierMarkers, it ignores the TTL of a marker that later versions follow.
func (m *model) expire(r *modelRule, key string, from int, earlierMarkers bool) int {
	all := m.history[key]
	over := func(time, millis int64) bool { return millis > 0 && time+millis*1e6 <= m.now }
	markerTTL := func(v modelVersion) int64 {
		switch {
		case r.bucket == nil:
			return 0
		case v.Expired:
			return r.ExpiredForMillis
		}
		return v.ttl
	}
	last := len(all) - 1
	if v := all[last]; isDelete(v.Event) && over(v.Kv.TimeNanos, cmp.Or(markerTTL(v), r.DeletedForMillis)) {
		return len(all)
	}
	for from = max(from, len(all)-int(r.Versions)); from < last; from++ {
		v, replaced := all[from], all[from+1].Kv.TimeNanos
		if isDelete(v.Event) {
			replaced = v.Kv.TimeNanos
		}
		if !over(replaced, r.ReplacedForMillis) && !over(cmp.Or(v.Kv.TimeNanos, replaced), r.MaxAgeMillis) && (!earlierMarkers || !over(v.Kv.TimeNanos, markerTTL(v))) {
			break
		}
	}
	return from
}

// setRule creates or changes a rule. A new one begins with the current values.
func (m *model) setRule(name ruleName, p retention.Policy) *modelRule {
	r := m.rules[name]
	if r == nil {
		r = &modelRule{since: m.revision(), version3: m.roster.GetVersion() < 4, lists: map[string]modelList{}}
		for key, all := range m.history {
			if n := len(all); strings.HasPrefix(key, name.prefix) {
				if m.current()[key] != nil {
					n--
				}
				r.lists[key] = modelList{gone: n, purged: n}
			}
		}
	}
	r.Policy, m.rules[name] = p, r
	return r
}

func (t *modelTxn) retain(r *kvpb.RetainRequest) *api.Error {
	switch name := (ruleName{prefix: string(r.Prefix)}); {
	case r.Versions > 0:
		t.m.setRule(name, retention.Policy{Versions: r.Versions, ReplacedForMillis: r.ForMillis, DeletedForMillis: cmp.Or(r.ForMillis, api.DeletedKeyMillis)})
	case t.m.rules[name] == nil:
		return &api.Error{Kind: api.KindNotFound}
	default:
		delete(t.m.rules, name)
	}
	return nil
}

func (t *modelTxn) purge(r *kvpb.PurgeRequest) {
	for _, rule := range t.m.rules {
		t.drop(rule, r.Key, func(key string, all []modelVersion) int {
			if !keyspace.Contains(t.step.first, r.RangeEnd, []byte(key)) {
				return 0
			}
			return max(len(all)-1, 0)
		})
	}
}

// drop sets the bounds for a step that begins at from. selected returns how many versions of
// a history the operation asks to remove. The step may remove any of them from there on.
// After the last one, all must be gone that were selected when the operation began.
func (t *modelTxn) drop(r *modelRule, from []byte, selected func(key string, all []modelVersion) int) {
	for key, l := range r.lists {
		all := t.m.history[key]
		if key >= string(from) {
			l.purging = selected(key, all)
		}
		if len(t.step.next) == 0 {
			older := slices.DeleteFunc(slices.Clone(all), func(v modelVersion) bool { return v.Kv.ModRevision > t.step.began })
			l.purged = max(l.purged, selected(key, older))
		}
		r.lists[key] = l
	}
}

// keysEver are those that ever existed in a range, in order.
func (m *model) keysEver(lower, end []byte) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.history)), func(key string) bool { return !keyspace.Contains(lower, end, []byte(key)) })
}

// timeOf returns the time of a revision, 0 if it has none.
func (m *model) timeOf(revision int64) int64 {
	if len(m.events[revision]) == 0 {
		return 0
	}
	return m.events[revision][0].Kv.TimeNanos
}

// revisionAt is the revision at a time.
func (m *model) revisionAt(time int64) int64 {
	for revision := m.revision(); revision > 1; revision-- {
		if revision <= m.restored && m.since != 0 && time >= m.since || len(m.events[revision]) > 0 && m.timeOf(revision) <= time {
			return revision
		}
	}
	return 1
}

// firstReadable is the index of the oldest version of a key that compaction or a rule keeps.
func (m *model) firstReadable(key string) int {
	all := m.history[key]
	first := len(all)
	for first > 0 && all[first-1].Kv.ModRevision > m.compacted {
		first--
	}
	if first > 0 && !isDelete(all[first-1].Event) {
		first--
	}
	for _, r := range m.rules {
		if l, covered := r.lists[key]; covered {
			first = min(first, l.gone)
		}
	}
	return first
}

// isLive reports whether a version is its key's current value.
func (m *model) isLive(v modelVersion) bool {
	return !isDelete(v.Event) && v.Kv.ModRevision == m.current()[string(v.Kv.Key)].GetModRevision()
}
