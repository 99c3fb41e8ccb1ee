package buckets

import (
	"cmp"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature/featuretest"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

type testState struct{ *featuretest.Store }

func (s testState) LastAt(int64) (State, error) { return nil, errors.ErrUnsupported }

func (s testState) SkipOwned(int64) feature.State { return s }

// testKeys implements Store. Buckets own all its keys.
type testKeys struct{ *featuretest.Store }

func (s testKeys) ModRevision(key []byte) (int64, error) {
	return cmp.Or(s.Keys[string(key)], &feature.Record{}).Mod, nil
}

func (s testKeys) Put(r *kvpb.PutRequest, _ int64) error {
	s.Set(r.Key, append([]byte{}, r.Value...))
	return nil
}

func (s testKeys) Delete(key []byte, purged bool) error { s.Set(key, nil).Purged = purged; return nil }

func (s testKeys) Scan(key, end []byte, fn func([]byte, Key) (bool, error)) error {
	return s.Store.Scan(key, end, func(v feature.Record) (bool, error) { return fn(v.Key, testKey{s, v}) })
}

func (testKeys) PurgeRange([]byte, []byte) { panic(errors.ErrUnsupported) }

func (testKey) Select() { panic(errors.ErrUnsupported) }

func (testKeys) SetTTLs([]TTL) error { return errors.ErrUnsupported }

type testKey struct {
	testKeys
	v feature.Record
}

func (k testKey) Record() (Record, error) {
	return Record{Create: k.v.Create, Mod: k.v.Mod, Owned: true}, nil
}
func (k testKey) Purge() error { return k.Delete(k.v.Key, true) }

func open(t *testing.T) (*featuretest.Store, *Applier) {
	s := featuretest.New(t)
	rules, err := retention.Open(s.View(), s, &retention.WriteLimits{StepRows: 100, CopyBytes: 1 << 20, ScanRows: 1 << 15})
	s.Must(err)
	a, err := Open(s.View(), testKeys{s}, rules, 2)
	s.Must(err)
	s.Observers = append(s.Observers, rules)
	return s, a
}

func snapshot(s *featuretest.Store, a *Applier) *Snapshot {
	return &Snapshot{State: testState{s}, TS: s.Current.TS, Revision: s.Current.Revision, Buckets: a.Set(), Rules: a.rules.Rules()}
}

func TestLimits(t *testing.T) {
	s, a := open(t)
	for i := range api.MaxBuckets {
		s.Apply(a, fmt.Sprintf(`bucket_set {name: "b%04d"}`, i))
	}
	if _, err := a.setBucket(&kvpb.BucketSetRequest{Name: "more"}, 0); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("one bucket too many: %v", err)
	}
	for text, want := range map[string]int{
		``: listMax, `limit: 9999`: listMax, `names_only: true`: api.MaxBuckets, `offset: 990`: 10, `offset: 5000`: 0, `limit: 3`: 3,
	} {
		ask := &kvpb.BucketListRequest{}
		s.Must(prototext.Unmarshal([]byte(text), ask))
		list, err := snapshot(s, a).List("", ask)
		if err != nil || len(list.Buckets) != want || list.Total != api.MaxBuckets || want > 0 && list.Buckets[0].Name != fmt.Sprintf("b%04d", ask.Offset) {
			t.Errorf("%s: %d buckets of %d, %v; want %d", text, len(list.GetBuckets()), list.GetTotal(), err, want)
		}
	}
}

// The state of a large bucket has a lower bound for its first revision, which later requests improve.
func TestFirstRevisionOfLargeBucket(t *testing.T) {
	s, a := open(t)
	s.Apply(a, `bucket_set {name: "a"}`)
	const keys = oldestSearchMax + 512
	for range 2 {
		s.Current.Revision += keys
		s.Run(func() error {
			for i := range keys {
				s.Set(fmt.Append(nil, "/a/", i), []byte("v"))
			}
			return nil
		})
	}
	for _, want := range []string{fmt.Sprint(oldestSearchMax+1, 0), fmt.Sprint(2*oldestSearchMax+1, 0), fmt.Sprint(s.Current.Revision, s.Current.Time)} {
		info, err := snapshot(s, a).Info("", "a")
		if state := info.GetBucket().GetState(); err != nil || fmt.Sprint(state.FirstRevision, state.FirstNanos) != want {
			t.Errorf("%v, %v; want the first revision and time %s", state, err, want)
		}
	}
}

// A deletion hides the bucket with its first step. The journal has that step and the last.
func TestDeletion(t *testing.T) {
	s, a := open(t)
	s.Apply(a, `bucket_set {name: "a"}`)
	for i := range 9 {
		s.Apply(a, fmt.Sprintf(`bucket_write {key: "/a/%d"}`, i))
	}
	s.Apply(a, `bucket_delete {bucket: "a"}`)
	if a.Set().Find("a") != nil || len(s.Keys) == 0 {
		t.Fatalf("after the first step, there are the bucket %v and %d keys", a.Set().Find("a"), len(s.Keys))
	}
	for step := a.Set().DeletionStep(); step != nil; step = a.Set().DeletionStep() {
		s.Apply(a, fmt.Sprintf(`bucket_delete {%v}`, step))
	}
	if stored, err := readAll(s.View()); err != nil || len(stored)+len(s.Keys) > 0 || len(s.Journaled) != 3 {
		t.Errorf("buckets %v, keys %v, journal %v; %v", stored, s.Keys, s.Journaled, err)
	}
}
