package lsm

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/store"
)

func TestLargeWritesSlowDownBeforeAStall(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{ReadyBytes: 1}
	s := open(t, cfg)
	c := s.pending.compactor
	c.mu.Lock() // as during a long merge
	defer c.mu.Unlock()
	var tables store.TS
	write := func(bytes int) (delay time.Duration) {
		c.sleep = func(d time.Duration) { delay = d }
		tables++
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), Value: make([]byte, bytes), TS: tables}}))
		ok(t, s.Flush())
		return delay
	}
	var delays []time.Duration
	for c.hasRoom(0) {
		if tables%DefaultNewTables == 0 {
			delays = append(delays, write(256<<10))
		} else if delay := write(1 << 10); delay > 0 {
			t.Fatalf("a small write is delayed by %v at %d tables", delay, tables)
		}
	}
	// The last write has twice the excess of the one before, and room for only 3 of 36 tables.
	if len(delays) != 4 || delays[0] != 0 || delays[1] != 0 || delays[2] == 0 || delays[3] != 4*12*delays[2] {
		t.Errorf("delays at multiples of %d tables: %v", DefaultNewTables, delays)
	}
}

// logFunc receives the lines of a logger.
type logFunc func(line string)

func (f logFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestStallIsLogged(t *testing.T) {
	stalled := make(chan struct{})
	signal := sync.OnceFunc(func() { close(stalled) })
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{NewTables: 1, ReadyBytes: 1}
	cfg.Logger = slog.New(slog.NewTextHandler(logFunc(func(line string) {
		if strings.Contains(line, "writes are stalled") {
			signal()
		}
	}), nil))
	s := open(t, cfg)
	c := s.pending.compactor
	c.mu.Lock() // as during a long merge
	defer c.mu.Unlock()
	for ts := store.TS(2); c.hasRoom(0); ts++ {
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), TS: ts}}))
		ok(t, s.Flush())
	}
	go c.awaitRoom()
	select {
	case <-stalled:
	case <-time.After(time.Minute):
		t.Error("the stall was not logged")
	}
}
