package badgerstore

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// BenchmarkPoint reads one key of 100,000, which were put as many times: most are
// in tables, some in Badger's memtable and a few still pending. How far Badger has
// merged the tables changes the result more than most code does: two runs compare
// only where they read the same tables.
func BenchmarkPoint(b *testing.B) {
	const keys = 100_000
	for _, times := range []int{1, 4} {
		b.Run(fmt.Sprint(times), func(b *testing.B) {
			p := loaded(b, open(b, config(b.TempDir(), nil)), keys, times*keys, 256).Published()
			rng := rand.New(rand.NewPCG(1, 1))
			b.ReportAllocs()
			runtime.LockOSThread() // What is merged meanwhile does not count.
			defer runtime.UnlockOSThread()
			begin := threadCPU(b)
			for b.Loop() {
				resp, err := p.Range(&kvpb.RangeRequest{Key: benchKey(rng.IntN(keys))})
				if err != nil || len(resp.Kvs) != 1 {
					b.Fatal(resp, err)
				}
			}
			b.ReportMetric(float64(threadCPU(b)-begin)/float64(b.N), "cpu-ns/op")
		})
	}
}

func threadCPU(b *testing.B) time.Duration {
	b.Helper()
	var used unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Nano())
}
