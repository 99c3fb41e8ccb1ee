package mvcc

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A transaction that deletes many keys one by one writes the same whether they are known from
// memory, are read in one walk, or one by one because much is between them. A lease that ends in
// the same batch has deleted some of them already, and these do not come back.
func TestDeletesOfManyKeys(t *testing.T) {
	l := defaultLimits
	l.prefetchAfter = 0
	for _, others := range []int{0, 1, 12} {
		var sums [2]string
		for i, cold := range []bool{false, true} {
			s := &hashedState{State: memstore.New(nil).State(), sum: sha256.New()}
			f := &fixture{t: t}
			var err error
			if f.Machine, err = open(s, 0, l); err != nil {
				t.Fatal(err)
			}
			txn := &kvpb.TxnRequest{}
			list := []*command.Command{grantCommand(1), grantCommand(2), putCommand("large", make([]byte, stored.ChunkBytes+1))}
			for n := range 900 {
				key := fmt.Sprintf("key/%04d", 899-n)
				if lease := int64(n % 3); lease > 0 {
					list = append(list, leasedPut(key, lease))
				} else {
					list = append(list, putCommand(key, nil))
				}
				if n%(others+1) == 0 && len(txn.Success) < 120 {
					txn.Success = append(txn.Success, deleteOp(key), deleteOp(key+"/none"))
				}
			}
			txn.Success = append(txn.Success, deleteOp("large"))
			f.apply(list...)
			if cold {
				if f.Machine, err = open(s, 1, l); err != nil {
					t.Fatal(err)
				}
			}
			deleted := f.apply(putCommand("key/0898", nil), revokeCommand(1), &command.Command{Op: &command.Command_Txn{Txn: txn}})
			if r := deleted.Results[0][2]; r.Err != nil {
				t.Fatal(r.Err)
			}
			f.apply(putCommand("key/0895", nil), putCommand("key/0859", nil))
			sums[i] = fmt.Sprintf("%x %x", s.sum.Sum(nil), f.Published().Digest)
		}
		if sums[0] != sums[1] {
			t.Errorf("%d others between two keys: %s from memory, %s from the store", others, sums[0], sums[1])
		}
	}
}

func deleteOp(key string) *kvpb.RequestOp {
	return &kvpb.RequestOp{Request: &kvpb.RequestOp_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte(key)}}}
}

// hintedState records the keys that its views are asked to prefetch.
type hintedState struct {
	store.State
	keys []string
	// If keysMax is not 0, a view takes only so many keys of each Prefetch, and none before it has had coldAfter Gets.
	keysMax, coldAfter int
	gets               int
	unhinted           int // Gets of user keys that were not prefetched
	aheadMax           int // the most keys that were prefetched and not read yet
}

type hintedView struct {
	store.View
	of *hintedState
}

func (s *hintedState) Read(ts store.TS) (store.View, error) {
	view, err := s.State.Read(ts)
	return hintedView{view, s}, err
}

func (v hintedView) Prefetch(keys iter.Seq[[]byte]) {
	if v.of.gets < v.of.coldAfter {
		return
	}
	n := 0
	for key := range keys {
		v.of.keys = append(v.of.keys, string(key[1:]))
		n++
		if n == v.of.keysMax {
			break
		}
	}
	v.of.aheadMax = max(v.of.aheadMax, len(v.of.keys)+v.of.unhinted-v.of.gets)
}

func (v hintedView) Get(key []byte) ([]byte, error) {
	if bytes.HasPrefix(key[1:], []byte(backlogPrefix)) {
		v.of.gets++
		if _, hinted := slices.BinarySearch(v.of.keys, string(key[1:])); !hinted {
			v.of.unhinted++
		}
	}
	return v.View.Get(key)
}

const backlogPrefix = "backlog/"

// A store bounds each prefetch, and starts to prefetch only when it has missed its cache. Neither may leave
// the rest of a large batch to be read key by key.
func TestBacklogIsPrefetched(t *testing.T) {
	const entries, each = 60, 100
	for _, coldAfter := range []int{0, 3 * each} {
		s := &hintedState{State: memstore.New(nil).State(), keysMax: 2048, coldAfter: coldAfter}
		m, err := Open(s, 0)
		if err != nil {
			t.Fatal(err)
		}
		backlog := make([]Entry, entries)
		for i := range backlog {
			backlog[i] = Entry{Index: uint64(i + 1), Term: 1}
			for n := range each {
				backlog[i].Commands = append(backlog[i].Commands, putCommand(fmt.Sprintf("%s%05d", backlogPrefix, i*each+n), nil))
			}
		}
		if _, err := m.Apply(backlog); err != nil {
			t.Fatal(err)
		}
		if s.gets != entries*each || s.unhinted != coldAfter {
			t.Errorf("%d of %d lookups were not prefetched, want %d of %d", s.unhinted, s.gets, coldAfter, entries*each)
		}
		if s.aheadMax < prefetchWindowKeys || s.aheadMax >= prefetchWindowKeys+each {
			t.Errorf("up to %d keys were prefetched at once", s.aheadMax)
		}
	}
}

func TestUncachedKeysArePrefetched(t *testing.T) {
	s, f := &hintedState{State: memstore.New(nil).State()}, &fixture{t: t}
	var err error
	if f.Machine, err = Open(s, 0); err != nil {
		t.Fatal(err)
	}
	f.apply(putCommand("cached", nil))
	s.keys = nil
	txn := &kvpb.TxnRequest{Compare: []*kvpb.Compare{{Key: []byte("compared")}}, Success: []*kvpb.RequestOp{deleteOp("deleted")}}
	f.apply(putCommand("cached", nil), putCommand("put", nil), grantCommand(1), &command.Command{Op: &command.Command_Txn{Txn: txn}})
	if want := []string{"put", "compared", "deleted"}; !slices.Equal(s.keys, want) {
		t.Errorf("got %q, want %q", s.keys, want)
	}
}
