package events

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/recent"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// BenchmarkFeed is what one put of 1 KiB costs on top of itself with a follower,
// who asks for the state before it or not. Of 1000 keys all are in memory, of
// 20,000 none.
func BenchmarkFeed(b *testing.B) {
	for _, keys := range []uint64{1000, 20_000} {
		for _, prev := range []bool{false, true} {
			b.Run(fmt.Sprintf("keys=%d/prev=%v", keys, prev), func(b *testing.B) {
				st, err := badgerstore.Open(badgerstore.Config{Dir: b.TempDir()})
				must.OK(b, err)
				defer st.Close()
				m, err := mvcc.Open(st.State(), 0)
				must.OK(b, err)
				r := newRecent(1, 0)
				n := uint64(0)
				put := func() {
					n++
					put := &kvpb.PutRequest{Key: fmt.Appendf(nil, "/registry/pods/%06d", n*7919%keys), Value: make([]byte, 1024)}
					done, err := m.Apply([]mvcc.Entry{{Index: n, Commands: []*command.Command{{Op: &command.Command_Put{Put: put}}}}})
					must.OK(b, err)
					r.Add(done.Events, m.Published().Revision, 0, 0)
				}
				for range keys {
					put()
				}
				b.ReportAllocs()
				for b.Loop() {
					b.StopTimer()
					after := m.Published().Revision
					put()
					b.StartTimer()
					p, err := recent.NewPoll(&kvpb.FeedRequest{After: &kvpb.Position{Revision: after, Sub: api.End(after).Sub}, PrevKv: prev})
					must.OK(b, err)
					answer, next, _ := r.look(p, true)
					if next == recent.Read {
						answer, err = p.Stored(m.Published())
					}
					if err != nil || len(answer.Events) != 1 || prev != (answer.Events[0].PrevKv != nil) {
						b.Fatal(answer, err)
					}
				}
			})
		}
	}
}
