package badgerstore

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// BenchmarkBuckets writes 100,000 keys of a bucket four times, and reads it before any compaction.
// It reports the CPU time of the applying or reading thread.
func BenchmarkBuckets(b *testing.B) {
	const keys, rounds = 100_000, 4
	report := func(took time.Duration, n int, unit string) {
		b.ReportMetric(float64(took.Nanoseconds())/1000/float64(n), "cpu-µs/"+unit)
	}
	key := func(i int) []byte { return fmt.Appendf(nil, "/db/%03d/%05d", i%keys/1000, i%1000) }
	m := newRetaining(b)
	m.do(bucket("db", 1))
	var took time.Duration
	var list []*command.Command
	for i := range keys * rounds {
		write := &kvpb.BucketWriteRequest{Key: key(i * 7919), Value: make([]byte, 256)}
		list = append(list, &command.Command{Op: &command.Command_BucketWrite{BucketWrite: write}})
		if len(list) == 64 {
			took, list = took+m.do(list...), nil
		}
	}
	report(took, keys*rounds, "put")

	p := m.m.Published()
	measure := func(name string, n int, read func(i int) error) {
		begin := threadTime(b)
		for i := range n {
			ok(b, read(i))
		}
		report(threadTime(b)-begin, n, name)
	}
	info := func(int) error {
		_, err := p.BucketInfo("", &kvpb.BucketInfoRequest{Name: "db"})
		return err
	}
	entries := func(filter string, want int) func(int) error {
		return func(int) error {
			ask := &kvpb.BucketEntriesRequest{Bucket: "db", Filters: [][]byte{[]byte(filter)}, LastOnly: true, Count: true, MaxBytes: 256 << 10}
			for n := 0; ; {
				page, err := p.BucketEntries(ask)
				n += len(page.Entries)
				if err != nil || !page.More && n == want {
					return err
				} else if !page.More {
					return fmt.Errorf("%s: %d entries", filter, n)
				}
				ask.Count, ask.After = false, &kvpb.Position{Revision: page.Entries[len(page.Entries)-1].Event.Kv.ModRevision}
			}
		}
	}
	measure("native-get", keys, func(i int) error {
		_, err := p.Range(&kvpb.RangeRequest{Key: key(i * 31)})
		return err
	})
	measure("get", keys, func(i int) error {
		_, err := p.BucketGet("", &kvpb.BucketGetRequest{Bucket: "db", Key: key(i * 31)})
		return err
	})
	measure("get-revision", 1000, func(i int) error {
		_, err := p.BucketGet("", &kvpb.BucketGetRequest{Bucket: "db", Revision: p.Revision - int64(i*31)})
		return err
	})
	measure("first-info", 1, info)
	measure("info", 100, info)
	measure("one-key", 100, entries("/db/007/00007", 1))
	measure("1000-keys", 3, entries("/db/007/>", 1000))
	measure("100-scattered-keys", 1, entries("/db/*/00007", 100))
	measure("all-keys", 1, entries("/db/>", keys))

	var longest time.Duration
	for ask := (&kvpb.BucketDeleteRequest{Bucket: "db"}); m.m.Published().Bucket("db") != nil; {
		begin := threadTime(b)
		applied := m.apply(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: ask}})
		longest = max(longest, threadTime(b)-begin)
		ask.From = applied.Results[0][0].Response.(*kvpb.BucketPurgeResponse).Next
	}
	report(longest, 1, "delete-step")
}
