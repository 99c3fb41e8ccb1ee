package mvcc

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// bucketModel is what libs/api/BUCKETS.md says, written for clarity alone.
type bucketModel struct {
	revision, now int64
	live          map[string]*modelKey
	buckets       map[string]*modelBucket
}

type modelKey struct {
	modelEntry
	owner *modelBucket // through which it was created
}

type modelBucket struct {
	*kvpb.BucketSettings
	lists map[string][]modelEntry // oldest first
}

type modelEntry struct {
	key, kind, value string // kind: put, delete, purge or expire
	at               api.Position
	time, ttl        int64
}

func (e modelEntry) String() string {
	return fmt.Sprintf("%v %s %s=%q at %d", e.at, e.kind, e.key, e.value, e.time)
}

func modelEntryOf(e *kvpb.Event) modelEntry {
	kind := "put"
	switch {
	case e.Expired:
		kind = "expire"
	case e.Purged:
		kind = "purge"
	case e.Type == kvpb.Event_DELETE:
		kind = "delete"
	}
	at := api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}
	return modelEntry{key: string(e.Kv.Key), kind: kind, value: string(e.Kv.Value), at: at, time: e.Kv.TimeNanos}
}

func (m *bucketModel) of(key string) *modelBucket { return m.buckets[strings.Split(key, "/")[1]] }

// change makes one revision of some entries.
func (m *bucketModel) change(through *modelBucket, entries ...modelEntry) {
	if len(entries) > 0 {
		m.revision++
	}
	for sub, e := range entries {
		e.at, e.time = api.Position{Revision: m.revision, Sub: int64(sub)}, m.now
		switch old := m.live[e.key]; {
		case e.kind != "put":
			delete(m.live, e.key)
		case old != nil:
			old.modelEntry = e
		default:
			m.live[e.key] = &modelKey{e, through}
		}
		if b := m.of(e.key); b != nil {
			if e.kind == "purge" || e.kind == "expire" {
				b.lists[e.key] = nil
			}
			b.lists[e.key] = append(b.lists[e.key], e)
		}
	}
	m.trim()
}

// trim removes the entries that are too many or too old.
func (m *bucketModel) trim() {
	past := func(e modelEntry, millis int64) bool { return millis > 0 && e.time+millis*1e6 <= m.now }
	for _, b := range m.buckets {
		for key, list := range b.lists {
			for len(list) > 1 && (len(list) > int(b.History) || past(list[0], b.TtlMillis) || past(list[0], b.markerTTL(list[0]))) {
				list = list[1:]
			}
			b.lists[key] = list
			last := list[len(list)-1]
			if last.kind != "put" && past(last, cmp.Or(b.markerTTL(last), b.MarkerMillis, b.TtlMillis, api.DefaultMarkerMillis)) {
				delete(b.lists, key)
			}
		}
	}
}

// markerTTL returns the time to live that a marker has even if other entries follow it.
func (b *modelBucket) markerTTL(e modelEntry) int64 {
	switch e.kind {
	case "put":
		return 0
	case "expire":
		return b.ExpiryMarkerMillis
	}
	return e.ttl
}

// last returns the entry that a get finds.
func (b *modelBucket) last(key string) (modelEntry, bool) {
	list := b.lists[key]
	if len(list) == 0 || list[len(list)-1].kind == "expire" && b.ExpiryMarkerMillis == 0 {
		return modelEntry{}, false
	}
	return list[len(list)-1], true
}

func (m *bucketModel) write(r *kvpb.BucketWriteRequest) api.Kind {
	key := string(r.Key)
	b := m.of(key)
	switch {
	case b == nil:
		return api.KindNotFound
	case b.MaxValueBytes > 0 && int64(len(r.Value))+r.HeaderBytes > b.MaxValueBytes:
		return api.KindTooLarge
	case r.TtlMillis != 0 && !b.AllowTtl:
		return api.KindBadRequest
	}
	visible, _ := b.last(key)
	if list, want := b.lists[key], r.GetExpectedRevision(); r.ExpectedRevision != nil && want != visible.at.Revision &&
		(len(list) == 0 || want != list[len(list)-1].at.Revision) {
		return api.KindCompareFailed
	}
	e := modelEntry{key: key, kind: strings.ToLower(r.Operation.String()), value: string(r.Value), ttl: r.TtlMillis}
	if b.TtlMillis > 0 && (e.ttl > b.TtlMillis || e.ttl == 0 && e.kind == "put") {
		e.ttl = b.TtlMillis
	}
	e.ttl = max(e.ttl, 0)
	m.change(b, e)
	return ""
}

func (m *bucketModel) set(r *kvpb.BucketSetRequest) api.Kind {
	b := m.buckets[r.Name]
	switch {
	case b == nil && r.Update:
		return api.KindNotFound
	case b == nil:
		b = &modelBucket{lists: map[string][]modelEntry{}}
		m.buckets[r.Name] = b
		for key, k := range m.live {
			if m.of(key) == b {
				b.lists[key] = []modelEntry{k.modelEntry}
			}
		}
	case !r.Update && !proto.Equal(r.Settings, b.BucketSettings):
		return api.KindBucketExists
	case r.Settings.TtlMillis != b.TtlMillis && slices.ContainsFunc(slices.Collect(maps.Keys(m.live)), func(key string) bool { return m.of(key) == b }):
		return api.KindBadRequest
	}
	b.BucketSettings = r.Settings
	m.trim()
	return ""
}

// modelMatch matches the filters that the tests use.
func modelMatch(filter []byte, key string) bool {
	if prefix, all := strings.CutSuffix(string(filter), ">"); all || len(filter) == 0 {
		return strings.HasPrefix(key, prefix)
	}
	matches, _ := path.Match(strings.ReplaceAll(string(filter), "x*", `x\*`), key)
	return matches
}

// purge returns how many entries it removes, and which keys it deletes. It makes no revision.
func (m *bucketModel) purge(r *kvpb.BucketPurgeRequest) (purged, adopted int64, deleted []string) {
	b := m.buckets[r.Bucket]
	for _, key := range slices.Sorted(maps.Keys(b.lists)) {
		list := b.lists[key]
		for modelMatch(r.Filter, key) && len(list) > int(r.Keep) && (r.Before == 0 || list[0].at.Revision < r.Before) {
			if k := m.live[key]; k != nil && len(list) == 1 {
				if k.owner == nil {
					adopted++
					break
				}
				deleted = append(deleted, key)
				delete(m.live, key)
			}
			list, purged = list[1:], purged+1
		}
		if b.lists[key] = list; len(list) == 0 {
			delete(b.lists, key)
		}
	}
	return purged, adopted, deleted
}

// entries returns all pages of a request.
func (b *modelBucket) entries(r *kvpb.BucketEntriesRequest) (all []modelEntry) {
	after := api.Position{Revision: r.After.GetRevision(), Sub: r.After.GetSub()}
	for key, list := range b.lists {
		if len(r.Filters) > 0 && !slices.ContainsFunc(r.Filters, func(f []byte) bool { return modelMatch(f, key) }) {
			continue
		}
		for i, e := range list {
			if e.at.After(after) && (!r.LastOnly || i == len(list)-1) {
				all = append(all, e)
			}
		}
	}
	slices.SortFunc(all, func(a, b modelEntry) int {
		return cmp.Or(cmp.Compare(a.at.Revision, b.at.Revision), cmp.Compare(a.at.Sub, b.at.Sub))
	})
	return all
}
