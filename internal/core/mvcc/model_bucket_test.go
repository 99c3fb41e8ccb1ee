package mvcc

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// The model's buckets: what libs/api/BUCKETS.md says.

func bucketRule(name string) ruleName { return ruleName{"/" + name + "/", true} }

// bucket returns the rule of a bucket, or nil. It is gone with the first step of its deletion.
func (m *model) bucket(name string) *modelRule {
	if b := m.rules[bucketRule(name)]; b != nil && !b.deleting {
		return b
	}
	return nil
}

// awaitsDeletion reports whether the deletion of a bucket may refuse a request.
func (m *model) awaitsDeletion(need auth.Need) bool {
	for name, b := range m.rules {
		overlaps := len(need.Key) > 0 && !keyspace.Prefix([]byte(name.prefix)).Intersect(keyspace.Of(need.Key, need.End)).Empty()
		if b.deleting && overlaps && (len(need.End) > 0 || m.current()[string(need.Key)].GetBucketOwned()) {
			return true
		}
	}
	return false
}

// lastEntry returns the entry that a get finds, or nil, and the revision of the last one even if it is hidden.
func (m *model) lastEntry(b *modelRule, key string) (visible *kvpb.Event, revision int64) {
	list := m.kept(b, key)
	if len(list) == 0 {
		return nil, 0
	}
	e := list[len(list)-1].Event
	if e.Expired && b.bucket.Settings.ExpiryMarkerMillis == 0 {
		return nil, e.Kv.ModRevision
	}
	return e, e.Kv.ModRevision
}

// deduplicating returns the bucket of a write with a duplicate id, or nil.
func (m *model) deduplicating(c *command.Command) *kvpb.Bucket {
	r := c.GetBucketWrite()
	if b := m.bucket(string(api.BucketOf(r.GetKey()))); b != nil && len(r.DuplicateId) > 0 {
		return b.bucket
	}
	return nil
}

// original returns the response to the write that c repeats within its bucket's duplicate window, or nil.
func (m *model) original(c *command.Command) proto.Message {
	b := m.deduplicating(c)
	if b == nil {
		return nil
	}
	for _, r := range slices.Backward(m.window) {
		same := r.bucket == b.Id && r.c.Principal == c.Principal && bytes.Equal(r.c.GetBucketWrite().DuplicateId, c.GetBucketWrite().DuplicateId)
		if same && m.now-r.time < cmp.Or(b.Settings.TtlMillis, 120_000)*1e6 {
			return r.res.Response
		}
	}
	return nil
}

func (t *modelTxn) writeBucket(r *kvpb.BucketWriteRequest) (proto.Message, *api.Error) {
	key := string(r.Key)
	b := t.m.bucket(strings.Split(key, "/")[1])
	if b == nil {
		return nil, &api.Error{Kind: api.KindNotFound}
	}
	s := b.bucket.Settings
	visible, last := t.m.lastEntry(b, key)
	switch is := visible.GetKv().GetModRevision(); {
	case s.MaxValueBytes > 0 && int64(len(r.Value))+r.HeaderBytes > s.MaxValueBytes:
		return nil, &api.Error{Kind: api.KindTooLarge}
	case r.TtlMillis != 0 && !s.AllowTtl:
		return nil, &api.Error{Kind: api.KindBadRequest}
	case r.ExpectedRevision != nil && *r.ExpectedRevision != is && *r.ExpectedRevision != last:
		return nil, &api.Error{Kind: api.KindCompareFailed, ModRevision: is}
	}
	ttl, put := r.TtlMillis, r.Operation == kvpb.BucketWriteRequest_PUT
	if s.TtlMillis > 0 && (ttl > s.TtlMillis || ttl == 0 && put) {
		ttl = s.TtlMillis
	}
	t.owned = true
	if put {
		t.put(&kvpb.PutRequest{Key: r.Key, Value: r.Value, TtlMillis: max(ttl, 0)})
		if capability.OwnTTL.In(t.m.roster) {
			t.now[key].OwnTtlMillis, t.events[0].Kv.OwnTtlMillis = r.TtlMillis, r.TtlMillis
		}
	} else {
		t.remove(key, false)
		t.events[0].Purged, t.markerTTL = r.Operation == kvpb.BucketWriteRequest_PURGE, ttl
	}
	return &kvpb.BucketWriteResponse{Revision: t.revision()}, nil
}

func (t *modelTxn) setBucket(r *kvpb.BucketSetRequest) (proto.Message, *api.Error) {
	name, s := bucketRule(r.Name), r.Settings
	next := &kvpb.Bucket{Name: r.Name, Settings: s, Id: uint64(t.ts), CreatedNanos: t.m.now}
	switch b := t.m.rules[name]; {
	case t.m.bucket(r.Name) == nil && r.Update:
		return nil, &api.Error{Kind: api.KindNotFound}
	case b == nil:
	case b.deleting:
		return nil, &api.Error{Kind: api.KindUnavailable}
	case !r.Update && !proto.Equal(s, b.bucket.Settings):
		return nil, &api.Error{Kind: api.KindBucketExists}
	case t.m.roster.Version < 5 && s.TtlMillis != b.bucket.Settings.TtlMillis && len(t.now.keys([]byte(name.prefix), []byte("/"+r.Name+"0"))) > 0:
		return nil, &api.Error{Kind: api.KindBadRequest}
	default:
		next.Id, next.CreatedNanos = b.bucket.Id, b.bucket.CreatedNanos
	}
	t.m.setRule(name, retention.Policy{
		Versions: s.History, MaxAgeMillis: s.TtlMillis, ExpiredForMillis: s.ExpiryMarkerMillis,
		DeletedForMillis: cmp.Or(s.MarkerMillis, s.TtlMillis, api.DefaultMarkerMillis),
	}).bucket = next
	return &kvpb.BucketResponse{Revision: t.revision(), Bucket: next}, nil
}

// modelMatch matches the filters that the tests use.
func modelMatch(filter []byte, key string) bool {
	if prefix, all := strings.CutSuffix(string(filter), ">"); all || len(filter) == 0 {
		return strings.HasPrefix(key, prefix)
	}
	matches, _ := path.Match(strings.ReplaceAll(string(filter), "x*", `x\*`), key)
	return matches
}

func (t *modelTxn) purgeBucket(r *kvpb.BucketPurgeRequest) *api.Error {
	b := t.m.bucket(r.Bucket)
	if b == nil {
		return &api.Error{Kind: api.KindNotFound}
	}
	if r.Bulk && r.Keep+r.Before == 0 && len(r.From)+len(r.To) == 0 && (r.Filter == nil || string(r.Filter) == "/"+r.Bucket+"/>") {
		t.mayRestart(b)
	}
	selects := func(key string, revision int64) bool {
		return modelMatch(r.Filter, key) && (len(r.To) == 0 || key < string(r.To)) && (r.Before == 0 || revision < r.Before)
	}
	t.drop(b, r.From, func(key string, all []modelVersion) (n int) {
		for n < len(all)-int(r.Keep) && selects(key, all[n].Kv.ModRevision) && (n < len(all)-1 || isDelete(all[n].Event)) {
			n++
		}
		return n
	})
	t.deleteOwned(b, t.step.began, func(kv *kvpb.KeyValue) bool { return r.Keep == 0 && selects(string(kv.Key), kv.ModRevision) })
	for key := range b.lists {
		if kv := t.now[key]; kv != nil && !kv.BucketOwned && r.Keep == 0 && selects(key, kv.ModRevision) {
			t.step.adopted++
		}
	}
	return nil
}

// mayRestart follows a first bulk step if it has restarted the bucket's rule, which then has only the current values.
func (t *modelTxn) mayRestart(b *modelRule) {
	if t.step.since != t.revision() {
		return
	}
	b.since = t.revision()
	for key, l := range b.lists {
		if l.purged = len(t.m.history[key]); t.now[key] != nil {
			l.purged--
		}
		b.lists[key] = l
	}
}

// deleteBucket: once the deletion has succeeded, no key that was created through the bucket exists.
func (t *modelTxn) deleteBucket(r *kvpb.BucketDeleteRequest) *api.Error {
	b := t.m.rules[bucketRule(r.Bucket)]
	switch continues := len(r.From) > 0; {
	case continues && (b == nil || !b.deleting): // somebody else has finished it
		return nil
	case b == nil:
		return &api.Error{Kind: api.KindNotFound}
	}
	if r.Bulk && !b.deleting {
		t.mayRestart(b)
	}
	b.deleting = true
	t.deleteOwned(b, t.revision(), func(*kvpb.KeyValue) bool { return true })
	if len(t.step.next) == 0 {
		delete(t.m.rules, bucketRule(r.Bucket))
	}
	return nil
}

// deleteOwned deletes the keys that the step has deleted, which must be selected and the bucket's
// own. After the last step, no such key is left that was written up to a revision.
func (t *modelTxn) deleteOwned(b *modelRule, upTo int64, selects func(*kvpb.KeyValue) bool) {
	doomed := func(kv *kvpb.KeyValue) bool {
		return kv.GetBucketOwned() && strings.HasPrefix(string(kv.Key), bucketRule(b.bucket.Name).prefix) && selects(kv)
	}
	t.unmarked = true
	for i, key := range t.step.deleted {
		if kv := t.remove(key, false); !doomed(kv) {
			t.step.wrong = fmt.Sprintf("it deleted %q, which was %v", key, kv)
		}
		t.events[i].Purged = true
	}
	for _, kv := range t.now {
		if len(t.step.next) == 0 && doomed(kv) && kv.ModRevision <= upTo {
			t.step.wrong = fmt.Sprintf("it was the last one, and left %v", kv)
		}
	}
}

// entries returns all pages of a request.
func (m *model) entries(b *modelRule, r *kvpb.BucketEntriesRequest) (all []*kvpb.Event) {
	after := api.Position{Revision: r.After.GetRevision(), Sub: r.After.GetSub()}
	for key := range b.lists {
		if len(r.Filters) > 0 && !slices.ContainsFunc(r.Filters, func(f []byte) bool { return modelMatch(f, key) }) {
			continue
		}
		list := m.kept(b, key)
		for i, v := range list {
			if positionOf(v.Event).After(after) && (!r.LastOnly || i == len(list)-1) {
				all = append(all, v.Event)
			}
		}
	}
	slices.SortFunc(all, func(a, b *kvpb.Event) int { return cmp.Or(positionOf(a).Compare(positionOf(b)), byKey(a, b)) })
	return all
}

func byKey(a, b *kvpb.Event) int { return strings.Compare(string(a.Kv.Key), string(b.Kv.Key)) }
