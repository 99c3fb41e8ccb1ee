package lsm

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// scanVersions is scan for all versions.
func (s *summarized) scanVersions(t *testing.T, lower, upper []byte, from, ts store.TS, meanwhile func()) (verified int) {
	t.Helper()
	var its [2]store.VersionIterator
	for i, of := range []store.State{s.State, s.model} {
		view, err := of.Read(ts)
		ok(t, err)
		defer view.Close()
		its[i] = view.(store.VersionScanner).ScanVersions(lower, upper, from)
		defer its[i].Close()
	}
	got, want := its[0], its[1]
	meanwhile()
	for want.Next() {
		more := got.Next()
		version, deleted := want.Version()
		if v, d := got.Version(); !more || !bytes.Equal(got.Key(), want.Key()) || v != version || d != deleted {
			t.Fatalf("at %d: version %d of %q is not next: %v", ts, version, want.Key(), got.Err())
		}
		if deleted {
			continue
		}
		head, is := got.(store.HeadIterator).Head(testHeadBytes)
		if (is || head != nil) && !bytes.Equal(head, testHead(nil, want.Value())) || s.rng.IntN(20) == 0 && !bytes.Equal(got.Value(), want.Value()) {
			t.Fatalf("at %d: version %d of %q has a wrong value: %v", ts, version, want.Key(), got.Err())
		}
		if is {
			verified++
		}
	}
	if got.Next() || got.Err() != nil {
		t.Fatalf("at %d: the scan does not end: %v", ts, got.Err())
	}
	return verified
}

func TestScanVersionsAgainstModel(t *testing.T) {
	testkit.Seeds(t, nil, func(t *testing.T, rng *rand.Rand) {
		s := newSummarized(t, rng, plenty)
		if s.scanVersions(t, nil, nil, s.ts, s.ts, func() {}) == 0 {
			t.Error("no head came from a summary")
		}
		earlier := func() store.TS { return 1 + store.TS(rng.Uint64N(uint64(s.ts))) }
		for range 6 {
			s.write(t, rng.IntN(100))
			s.scanVersions(t, s.key(), s.key(), earlier(), earlier(), func() {})
			s.scanVersions(t, s.key(), nil, earlier(), s.ts, func() { s.write(t, 10); ok(t, s.Flush()) })
		}
	})
}
