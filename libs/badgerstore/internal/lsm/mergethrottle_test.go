package lsm

import (
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/libs/core/store"
)

func TestMergePausesUnlessUrgent(t *testing.T) {
	for name, tc := range map[string]struct {
		tables int
		pauses bool
	}{
		"in time":   {tables: DefaultNewTables, pauses: true},
		"a backlog": {tables: DefaultNewTables * 3 / 2},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := config(t.TempDir(), nil)
			cfg.Shape = Shape{ReadyBytes: 1}
			s := open(t, cfg)
			c := s.pending.compactor
			var paused atomic.Bool // before level 0 was replaced
			func() {
				c.mu.Lock() // no merge begins early
				defer c.mu.Unlock()
				for n := range tc.tables {
					ok(t, s.Write([]store.Mutation{{Key: []byte{byte(n)}, Value: make([]byte, 500<<10), TS: store.TS(n + 2)}}))
					ok(t, s.Flush())
				}
				c.sleep = func(time.Duration) { paused.CompareAndSwap(false, len(badgerx.Tables(s.db, 0)) > 0) }
			}()
			ok(t, c.merge(0, 0))
			if paused.Load() != tc.pauses {
				t.Errorf("paused: %v", paused.Load())
			}
			files, err := filepath.Glob(filepath.Join(c.dir, "*.sst"))
			ok(t, err)
			if len(files) != len(allTables(s.db)) {
				t.Errorf("%d files for %d tables", len(files), len(allTables(s.db)))
			}
		})
	}
}
