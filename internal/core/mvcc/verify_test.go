package mvcc

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func verifyPages(pages []*kvpb.BackupPage) error {
	var v Verifier
	for _, p := range pages {
		if err := v.Add(p); err != nil {
			return err
		}
	}
	return v.Complete()
}

func restorePages(pages []*kvpb.BackupPage) error {
	l, err := NewLoader(memstore.New(nil).State(), nil)
	for _, p := range pages {
		if err == nil {
			err = l.Add(p)
		}
	}
	if err != nil {
		return err
	}
	return l.Finish(Begin{Index: 1000, Revision: l.Revision(), Members: []*command.Member{{Id: 1}}})
}

// randomBackup returns a valid backup: two keys, then a page for each of six revisions.
func randomBackup(r *rand.Rand) []*kvpb.BackupPage {
	state := map[string]*kvpb.KeyValue{"a": loadKV("a", 2, 3, 2), "b": loadKV("b", 9, 9, 1)}
	pages := []*kvpb.BackupPage{proto.CloneOf(keysPage(state["a"], state["b"]))}
	for revision := int64(10); revision < 16; revision++ {
		events := map[string]*kvpb.Event{}
		for range 2 {
			key := string(rune('a' + r.IntN(4)))
			if events[key] != nil {
				continue
			}
			e := &kvpb.Event{Kv: loadKV(key, revision, revision, 1)}
			if old := state[key]; old != nil && r.IntN(2) == 0 {
				e = &kvpb.Event{Type: kvpb.Event_DELETE, Kv: loadKV(key, 0, revision, 0)}
				delete(state, key)
			} else {
				if old != nil {
					e.Kv.CreateRevision, e.Kv.Version = old.CreateRevision, old.Version+1
				}
				e.Kv.Lease, state[key] = r.Int64N(3), e.Kv
			}
			events[key] = e
		}
		page := eventsPage(revision)
		for _, key := range slices.Sorted(maps.Keys(events)) {
			page.Events = append(page.Events, events[key])
		}
		page.Events[len(page.Events)-1].Last = true
		pages = append(pages, page)
	}
	return pages
}

// mutate changes one field of a page, which may or may not make the backup invalid.
func mutate(r *rand.Rand, p *kvpb.BackupPage) {
	e := &kvpb.Event{}
	if len(p.Events) > 0 {
		e = p.Events[r.IntN(len(p.Events))]
	} else {
		e.Kv = p.Kvs[r.IntN(len(p.Kvs))]
	}
	numbers := []*int64{&p.Revision, &p.Count, &e.Kv.CreateRevision, &e.Kv.ModRevision, &e.Kv.Version, &e.Kv.TtlMillis, &e.Kv.Lease}
	switch n := r.IntN(len(numbers) + 4); n - len(numbers) {
	case 0:
		e.Last = !e.Last
	case 1:
		e.Type = 1 - e.Type
	case 2:
		e.Kv.Key = []byte{byte('a' + r.IntN(5))}
	case 3:
		p.Leases = []*kvpb.BackupLease{{Id: r.Int64N(2), TtlMillis: r.Int64N(2 * api.MinLeaseMillis)}}
	default:
		*numbers[n] += r.Int64N(3) - 1
	}
}

func TestVerifierAgreesWithLoader(t *testing.T) {
	const seeds = 500
	refused := 0
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 0))
		pages := randomBackup(r)
		if err := verifyPages(pages); err != nil {
			t.Fatalf("seed %d: a valid backup: %v", seed, err)
		}
		mutate(r, pages[r.IntN(len(pages))])
		verified, restored := verifyPages(pages), restorePages(pages)
		if (verified == nil) != (restored == nil) {
			t.Fatalf("seed %d: verifier: %v, loader: %v\n%v", seed, verified, restored, pages)
		}
		if restored != nil {
			refused++
		}
	}
	if refused < seeds/5 || refused > seeds*4/5 {
		t.Errorf("%d of %d backups are invalid: the test needs both kinds", refused, seeds)
	}
}

func TestVerifierLimitsKeysOfALease(t *testing.T) {
	page := &kvpb.BackupPage{Revision: 9, Count: api.MaxLargeLeaseKeys}
	for i := range api.MaxLargeLeaseKeys {
		page.Kvs = append(page.Kvs, &kvpb.KeyValue{Key: fmt.Appendf(nil, "%06d", i), CreateRevision: 2, ModRevision: 2, Version: 1, Lease: 7})
	}
	var v Verifier
	put := func(key string, create, mod, version int64) error {
		kv := loadKV(key, create, mod, version)
		kv.Lease = 7
		return v.Add(eventsPage(mod, &kvpb.Event{Kv: kv, Last: true}))
	}
	if err := v.Add(page); err != nil {
		t.Fatal(err)
	}
	if err := put("000001", 2, 10, 2); err != nil {
		t.Errorf("an update of an attached key: %v", err)
	}
	if err := put("new", 11, 11, 1); err == nil || !strings.Contains(err.Error(), "more than") {
		t.Errorf("one key too many: %v", err)
	}
}
