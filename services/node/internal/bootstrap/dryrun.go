package bootstrap

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// dryRun restores into a temporary directory below DataDir, opens that as a node would, compares
// every key with the backup, and removes the directory. A dry run must leave nothing behind, so it
// does not create a missing DataDir, and uses the nearest parent that exists.
func (r Restore) dryRun(ctx context.Context) (done Restored, err error) {
	temp, err := os.MkdirTemp(r.DataDir, "dry-run-")
	if parent := filepath.Dir(r.DataDir); errors.Is(err, os.ErrNotExist) && parent != r.DataDir {
		r.DataDir = parent
		return r.dryRun(ctx)
	} else if err != nil {
		return done, err
	}
	r.DataDir = temp
	defer func() { err = errors.Join(err, os.RemoveAll(r.DataDir)) }()
	want := newKeySet()
	r.DryRun, r.observe = false, want.apply
	if done, err = r.Run(ctx); err != nil {
		return done, err
	}
	id, _ := badgerstore.Inspect(r.DataDir)
	st, err := badgerstore.Open(badgerstore.Config{Dir: r.DataDir, Identity: id, Logger: slog.Default()})
	if err != nil {
		return done, fmt.Errorf("the restored data cannot be opened: %w", err)
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	machine, err := mvcc.Open(st.State(), st.Log().Checkpoint())
	if err != nil {
		return done, fmt.Errorf("the restored data cannot be opened: %w", err)
	}
	return done, want.compare(ctx, machine.Published().Range)
}

// keySet holds the keys that should result from a backup's pages, as hashes of each key and of its value and metadata. It shares
// no code with the loader that it checks.
type keySet struct {
	seed maphash.Seed
	keys map[[2]uint64]uint64
}

func newKeySet() *keySet { return &keySet{maphash.MakeSeed(), map[[2]uint64]uint64{}} }

func (s *keySet) hash(kv *kvpb.KeyValue) (key [2]uint64, version uint64) {
	var h maphash.Hash
	h.SetSeed(s.seed)
	_, _ = h.Write(kv.GetKey()) // it never fails
	key[0] = h.Sum64()
	_ = h.WriteByte(0)
	key[1] = h.Sum64()
	_, _ = h.Write(kv.GetValue())
	_ = binary.Write(&h, binary.BigEndian, []int64{kv.GetCreateRevision(), kv.GetModRevision(), kv.GetVersion()})
	return key, h.Sum64()
}

func (s *keySet) apply(p *kvpb.BackupPage) {
	for _, kv := range p.Kvs {
		key, version := s.hash(kv)
		s.keys[key] = version
	}
	_ = deleterun.Each(p.Events, func(e *kvpb.Event) error { // the loader refuses a malformed run
		if key, version := s.hash(e.Kv); e.Type == kvpb.Event_PUT {
			s.keys[key] = version
		} else {
			delete(s.keys, key)
		}
		return nil
	})
}

// compare fails unless a store has exactly the keys in the set. The error does not name any key, because keys may be secret.
func (s *keySet) compare(ctx context.Context, read func(*kvpb.RangeRequest) (*kvpb.RangeResponse, error)) error {
	found, differ := 0, 0
	for from := []byte{0}; ; {
		page, err := read(&kvpb.RangeRequest{Key: from, RangeEnd: []byte{0}})
		if err != nil {
			return fmt.Errorf("the restored data cannot be read: %w", err)
		} else if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		for _, kv := range page.Kvs {
			if key, version := s.hash(kv); s.keys[key] != version {
				differ++
			}
			found++
		}
		if !page.More {
			break
		}
		from = append(append([]byte(nil), page.Kvs[len(page.Kvs)-1].Key...), 0)
	}
	if found != len(s.keys) || differ > 0 {
		return fmt.Errorf("the restored data has %d keys, of which %d differ from the backup, which has %d", found, differ, len(s.keys))
	}
	return nil
}
