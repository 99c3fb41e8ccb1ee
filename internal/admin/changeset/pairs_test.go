package changeset

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tests/testseed"
)

// fill creates keys below a prefix, and returns the last revision.
func fill(t *testing.T, c *client.Client, prefix string, keys int) (revision int64) {
	t.Helper()
	for first := 0; first < keys; first += api.MaxTxnOps {
		txn := c.Txn()
		for i := first; i < min(first+api.MaxTxnOps, keys); i++ {
			txn.Then(client.Put(fmt.Sprintf("%s%05d", prefix, i), nil))
		}
		revision = must.In(t).Get(txn.Commit(t.Context())).Revision
	}
	return revision
}

// randomHistory writes to the prefix /b, which has the bucket b and enough other keys that it is not always listed.
type randomHistory struct {
	t         *testing.T
	c         *client.Client
	rng       *rand.Rand
	lease     int64
	moments   []client.Moment // the revision and the time of each step
	compacted int64
}

func (h *randomHistory) setBucket(ttl time.Duration, update bool) {
	settings := &kvpb.BucketSettings{History: 3, AllowTtl: true, TtlMillis: ttl.Milliseconds()}
	must.OK(h.t, h.c.Call(h.t.Context(), api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "b", Settings: settings, Update: update}, &kvpb.BucketResponse{}))
}

func (h *randomHistory) writeEntry(r *kvpb.BucketWriteRequest) {
	must.OK(h.t, h.c.Call(h.t.Context(), api.SubjectBucketWrite, r, &kvpb.BucketWriteResponse{}))
}

// step makes one random change, and records the moment after it.
func (h *randomHistory) step() {
	ctx, value := h.t.Context(), fmt.Append(nil, h.rng.IntN(2))
	key, entry := fmt.Sprint("/b-", h.rng.IntN(4)), fmt.Append(nil, "/b/", h.rng.IntN(3))
	switch h.rng.IntN(20) {
	case 0:
		must.In(h.t).Get(h.c.Put(ctx, key, value, client.WithTTL(time.Hour)))
	case 1:
		must.In(h.t).Get(h.c.Put(ctx, key, value, client.WithLease(h.lease)))
	case 2:
		must.In(h.t).Get(h.c.RevokeLease(ctx, h.lease))
		h.lease = must.In(h.t).Get(h.c.GrantLease(ctx, time.Hour)).ID
	case 3:
		must.In(h.t).Get(h.c.Txn().Then(client.Delete(key), client.Put("/elsewhere", value)).Commit(ctx))
	case 4:
		fill(h.t, h.c, "/b-many/", 1+h.rng.IntN(12))
	case 5:
		must.In(h.t).Get(h.c.DeleteRange(ctx, client.Prefix("/b-")))
	case 6, 7:
		h.writeEntry(&kvpb.BucketWriteRequest{Key: entry, Value: value, TtlMillis: -h.rng.Int64N(2)})
	case 8:
		h.writeEntry(&kvpb.BucketWriteRequest{Key: entry, Operation: kvpb.BucketWriteRequest_Operation(1 + h.rng.Int32N(2))})
	case 9, 10:
		h.setBucket(time.Duration(h.rng.IntN(3))*time.Hour, true)
	case 11:
		must.OK(h.t, h.c.Call(ctx, api.SubjectBucketPurge, &kvpb.BucketPurgeRequest{Bucket: "b"}, &kvpb.BucketPurgeResponse{}))
	case 12:
		must.In(h.t).Get(h.c.Purge(ctx, client.Key(key)))
	case 13, 14:
		h.compact()
	default:
		must.In(h.t).Get(h.c.Put(ctx, key, value))
	}
	must.In(h.t).Get(h.c.Put(ctx, "/step", nil))
	now := must.In(h.t).Get(h.c.Get(ctx, "/step"))
	h.moments = append(h.moments, client.Moment{Revision: now.ModRevision}, client.Moment{Time: now.Time})
}

// compact compacts the history up to a recent step.
func (h *randomHistory) compact() {
	if m := h.moment(); m.Revision > h.compacted && m.Revision < 1<<40 {
		must.In(h.t).Get(h.c.Compact(h.t.Context(), m.Revision, false))
		h.compacted = m.Revision
	}
}

// moment returns a recent moment, the present, or one in the future.
func (h *randomHistory) moment() client.Moment {
	switch n := h.rng.IntN(20); {
	case n == 0:
		return client.Moment{Revision: 1 << 40}
	case n < 5 || len(h.moments) == 0:
		return client.Moment{}
	}
	return h.moments[max(len(h.moments)-1-h.rng.IntN(16), 0)]
}

// outcome is all that a caller sees of a comparison.
type outcome struct {
	Changes  []string
	Warnings []string
	Skipped  int
	Err      string
}

func (h *randomHistory) outcomeOf(pairs iter.Seq2[Change, error], to client.Moment, ephemeral bool) (o outcome) {
	warn := func(warning string) { o.Warnings = append(o.Warnings, warning) }
	for d, err := range diff(pairs, SkipEphemeral(ephemeral, &o.Skipped), warn, needsRestoring(h.t.Context(), h.c, to, warn)) {
		if err != nil {
			o.Err = err.Error()
			break
		}
		o.Changes = append(o.Changes, fmt.Sprintf("%+v to %+v", d.From, d.To))
	}
	return o
}

func TestChangedKeysGiveTheResultOfTheListings(t *testing.T) {
	t.Parallel()
	for name, versions := range map[string]int64{"history only": 0, "few retained versions": 2, "all retained versions": 1000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, span := t.Context(), client.Prefix("/b")
			cluster := kvorumtest.Start(t, kvorumtest.User("reader", "secret", "/b"))
			h := &randomHistory{t: t, c: cluster.Client(), rng: testseed.New(t)}
			reader := cluster.Connect(kvorumtest.As("reader", "secret"))
			h.lease = must.In(t).Get(h.c.GrantLease(ctx, time.Hour)).ID
			h.setBucket(0, false)
			if versions > 0 {
				must.OK(t, h.c.Retain(ctx, "/b", versions, 0))
			}
			fill(t, h.c, "/b_", listedKeysMax+1)
			shortened := 0
			for range 80 {
				h.step()
				for range 2 {
					from, to, ephemeral := h.moment(), h.moment(), h.rng.IntN(2) == 0
					got := h.outcomeOf(pairs(ctx, reader, span, from, to), to, ephemeral)
					if want := h.outcomeOf(listedPairs(ctx, reader, span, from, to), to, ephemeral); !reflect.DeepEqual(got, want) {
						t.Fatalf("from %v to %v, compacted up to %d:\ngot  %+v\nwant %+v", from, to, h.compacted, got, want)
					}
					if changed, _ := findChanged(ctx, reader, span, from, to); changed != nil { // an error means a listing
						shortened++
					}
				}
			}
			must.Equal(t, shortened > 0, true)
		})
	}
}

// The keys of a bucket follow its time to live without events.
func TestDiffShowsAChangedTTLOfABucket(t *testing.T) {
	t.Parallel()
	h := &randomHistory{t: t, c: kvorumtest.Start(t).Client()}
	h.setBucket(0, false)
	h.writeEntry(&kvpb.BucketWriteRequest{Key: []byte("/b/entry")})
	then := client.Moment{Revision: fill(t, h.c, "/b_", listedKeysMax+1)}
	h.setBucket(time.Hour, true)
	must.In(t).Get(h.c.Put(t.Context(), "/elsewhere", nil))
	var ttls []time.Duration
	for d, err := range Diff(t.Context(), h.c, client.Prefix("/b"), then, client.Moment{}, SkipEphemeral(false, new(int)), nil) {
		must.OK(t, err)
		ttls = append(ttls, d.To.TTL)
	}
	must.DeepEqual(t, ttls, []time.Duration{time.Hour})
}

func TestOneChangeIsReadWithoutTheOtherKeys(t *testing.T) {
	t.Parallel()
	ctx, c, span := t.Context(), kvorumtest.Start(t).Client(), client.Prefix("/p/")
	must.OK(t, c.Retain(ctx, "/p/", 5, 0))
	const keys = 2 * listedKeysMax
	before := fill(t, c, "/p/", keys)
	change := must.In(t).Get(c.Put(ctx, "/p/00007", []byte("new"))).Revision
	check := func(changes iter.Seq2[Change, error]) {
		t.Helper()
		received, found := c.Conn().Stats().InBytes, []string(nil)
		for d, err := range changes {
			must.OK(t, err)
			found = append(found, d.Key())
		}
		must.DeepEqual(t, found, []string{"/p/00007"})
		if received = c.Conn().Stats().InBytes - received; received == 0 || received > 2*keys {
			t.Errorf("one change among %d keys took %d bytes of replies", keys, received)
		}
	}
	then, skip := client.Moment{Revision: before}, SkipEphemeral(false, new(int))
	for _, compacted := range []int64{before, must.In(t).Get(c.Put(ctx, "/elsewhere", nil)).Revision} {
		must.In(t).Get(c.Compact(ctx, compacted, false))
		check(Diff(ctx, c, span, then, client.Moment{}, skip, nil))
		check(Revert(ctx, c, span, change, then, skip, nil))
		check((&Undo{Span: span, Revision: change, Skipped: new(int)}).Changes(ctx, c))
	}
}
