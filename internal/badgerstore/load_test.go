package badgerstore

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/core/store"
)

// usage is what the process has taken so far.
type usage struct {
	cpu     time.Duration
	written int64 // bytes, to devices
}

func spent(b *testing.B) (u usage) {
	b.Helper()
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &r); err != nil {
		b.Fatal(err)
	}
	u.cpu = time.Duration(r.Utime.Nano() + r.Stime.Nano())
	u.written = int64(procField(b, "/proc/self/io", "write_bytes:"))
	return u
}

// field is a number from a file of /proc.
func procField(b *testing.B, path, name string) (n uint64) {
	b.Helper()
	f, err := os.Open(path)
	if err != nil {
		b.Skip(err)
	}
	defer f.Close()
	for scanner := bufio.NewScanner(f); scanner.Scan(); {
		if rest, ok := strings.CutPrefix(scanner.Text(), name); ok {
			fmt.Sscan(rest, &n)
		}
	}
	return n
}

// anonymous is the memory of the process that no file backs, in MiB.
func anonymous(b *testing.B) float64 {
	b.Helper()
	return float64(procField(b, "/proc/self/status", "RssAnon:")) / 1024
}

// put is what one command writes into the state.
func put(muts []store.Mutation, rng *rand.Rand, key uint64, ts store.TS) []store.Mutation {
	name := fmt.Appendf(nil, "\x01key/%016d", key)
	change := binary.BigEndian.AppendUint64([]byte{2}, uint64(ts))
	slot := binary.BigEndian.AppendUint64([]byte{3}, rng.Uint64N(100_000))
	value := make([]byte, 300)
	for i := 0; i+8 <= len(value); i += 8 {
		binary.LittleEndian.PutUint64(value[i:], rng.Uint64())
	}
	return append(muts,
		store.Mutation{Key: name, Value: value, TS: ts},
		store.Mutation{Key: change, Value: value[:60], TS: ts},
		store.Mutation{Key: slot, Value: value[:120], TS: ts},
	)
}

// BenchmarkGet reads one key of a million that are in tables.
func BenchmarkGet(b *testing.B) {
	const keys = 1_000_000
	cfg := config(b.TempDir(), nil)
	s := filledState(b, cfg, keys)
	defer s.Close()
	rng := rand.New(rand.NewPCG(1, 1))
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		view, err := s.State().Read(store.EndOf(keys))
		if err != nil {
			b.Fatal(err)
		}
		if _, err := view.Get(fmt.Appendf(nil, "\x01key/%016d", rng.Uint64N(keys))); err != nil {
			b.Fatal(err)
		}
		view.Close()
	}
}

// filledState opens a store anew after as many keys were put.
func filledState(b *testing.B, cfg Config, keys uint64) *Store {
	b.Helper()
	s, err := Open(cfg)
	if err != nil {
		b.Fatal(err)
	}
	const step = 256
	rng := rand.New(rand.NewPCG(1, 1))
	for from := uint64(0); from < keys; from += step {
		var muts []store.Mutation
		for k := from; k < min(from+step, keys); k++ {
			muts = put(muts, rng, k, store.At(2+from/step, int(k-from)))
		}
		if err := s.State().Write(muts); err != nil {
			b.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		b.Fatal(err)
	}
	if s, err = Open(cfg); err != nil {
		b.Fatal(err)
	}
	return s
}

// BenchmarkFill puts as many keys as there are iterations into the folder
// KVORUM_FILL, from which BenchmarkOpen then starts.
func BenchmarkFill(b *testing.B) {
	dir := os.Getenv("KVORUM_FILL")
	if dir == "" {
		b.Skip("KVORUM_FILL is not set")
	}
	if b.N == 1 {
		return
	}
	before := spent(b)
	s := filledState(b, config(filepath.Join(dir, fmt.Sprint(b.N)), nil), uint64(b.N))
	b.ReportMetric(float64(spent(b).cpu-before.cpu)/float64(b.N)/1000, "cpu-µs/put")
	b.ReportMetric(anonymous(b), "anon-MiB")
	s.Close()
}

// BenchmarkOpen opens a filled folder with as many keys as it is named by, and
// reads one of them.
func BenchmarkOpen(b *testing.B) {
	dir := os.Getenv("KVORUM_FILL")
	if dir == "" {
		b.Skip("KVORUM_FILL is not set")
	}
	folders, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		b.Fatal(err)
	}
	for _, folder := range folders {
		b.Run(filepath.Base(folder), func(b *testing.B) {
			for range b.N {
				s, err := Open(config(folder, nil))
				if err != nil {
					b.Fatal(err)
				}
				view, err := s.State().Read(1 << 60)
				if err != nil {
					b.Fatal(err)
				}
				if _, err := view.Get(fmt.Appendf(nil, "\x01key/%016d", 77)); err != nil {
					b.Fatal(err)
				}
				view.Close()
				b.StopTimer()
				b.ReportMetric(anonymous(b), "anon-MiB")
				runtime.GC()
				if err := s.Scrub(nil); err != nil {
					b.Fatal(err)
				}
				if err := s.Close(); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
			}
		})
	}
}
