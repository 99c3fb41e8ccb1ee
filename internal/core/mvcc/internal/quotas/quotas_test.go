package quotas

import (
	"errors"
	"maps"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature/featuretest"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

type testStore struct{ *featuretest.Store }

func (testStore) Deferred(func([]byte, int64) error) error { return nil }

func (testStore) Lease(int) int64 { return 0 }

func (s testStore) ReadEntry(index uint64) (store.View, error) {
	return s.State.Read(store.EndOf(index))
}

func (s testStore) Sizes(sub int) (key []byte, before, after int64) {
	v := s.Changes[sub]
	before, after = -1, -1
	if old, found, _ := s.Replaced(v.Key, false); found {
		before = old.Size
	}
	if !v.Deleted {
		after = v.Size
	}
	return v.Key, before, after
}

// open opens the quotas of a store, which count two keys in a step.
func open(s *featuretest.Store) *Applier {
	rules, err := retention.Open(s.View(), s, &retention.WriteLimits{StepRows: 100, CopyBytes: 1 << 20, ScanRows: 100})
	s.Must(err)
	a, err := Open(s.View(), testStore{s}, rules, 2)
	s.Must(err)
	s.Observers = append(s.Observers[:0], rules, a)
	return a
}

// put puts a key, and rolls that back if a quota refuses it.
func put(s *featuretest.Store, a *Applier, key, value string) (refusal error) {
	s.Run(func() error {
		before := maps.Clone(s.Keys)
		s.Set([]byte(key), []byte(value))
		refusal = a.Admit()
		if refusal != nil {
			s.Keys, s.Changes, s.Current.Changes = before, nil, 0
		}
		return nil
	})
	return refusal
}

func TestCountingContinuesAfterRestart(t *testing.T) {
	s := featuretest.New(t)
	a := open(s)
	for _, key := range []string{"/a", "/b", "/c", "other"} {
		s.Must(put(s, a, key, "1"))
	}
	s.Apply(a, `quota_set {prefix: "/" max_keys: 10}`)
	s.Must(put(s, a, "/a", "123")) // before the cursor
	s.Must(put(s, a, "/d", "1"))   // after it
	if q := a.List()[0]; !q.Counting || q.Keys != 2 || q.Bytes != 8 {
		t.Errorf("after the first step: %v", q)
	}
	a = open(s)
	s.Apply(a, `quota_step {}`)
	if q := a.List()[0]; q.Counting || q.Keys != 4 || q.Bytes != 14 || q.HistoryBytes != 3 {
		t.Errorf("after the last step: %v", q)
	}
}

func TestNestedQuotas(t *testing.T) {
	s := featuretest.New(t)
	a := open(s)
	s.Apply(a, `quota_set {prefix: "/" max_bytes: 10}`)
	s.Apply(a, `quota_set {prefix: "/a/" max_keys: 1}`)
	for _, tt := range []struct {
		key, value string
		refused    bool
	}{
		{"/a/1", "1", false},
		{"/a/2", "1", true},       // by the inner quota
		{"/a/1", "1234567", true}, // by the outer one
		{"/b", "123", false},      // fills it exactly
		{"/c", "1", true},
		{"other", "1", false},
	} {
		err := put(s, a, tt.key, tt.value)
		if e, refused := errors.AsType[*api.Error](err); refused != tt.refused || refused && e.Kind != api.KindQuotaExceeded {
			t.Errorf("put %s %s: %v", tt.key, tt.value, err)
		}
	}
}
