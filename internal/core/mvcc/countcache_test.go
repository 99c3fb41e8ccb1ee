package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Two lists of one revision take turns, while other keys come and go. The slower one counts again after it is overtaken.
func TestOldPagesCostWhatTheyReturn(t *testing.T) {
	const keys, limit = 2000, 10
	for _, order := range []kvpb.RangeRequest_SortOrder{kvpb.RangeRequest_ASCEND, kvpb.RangeRequest_DESCEND} {
		f := newRetentionFixture(t)
		f.limits.segmentKeys, f.limits.live.LogBytes = 4, 0
		must(t, f.reopen())
		for i := 0; i < keys; {
			var puts []*command.Command
			for ; len(puts) < 500; i++ {
				puts = append(puts, putCommand(fmt.Sprintf("k%04d", i), nil))
			}
			f.do(puts...)
		}
		revision := f.Published().Revision
		var lists [2]*kvpb.RangeRequest
		for i := range lists {
			lists[i] = &kvpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte{0}, Revision: revision, Limit: int64(limit * (i + 1)), SortOrder: order}
		}
		for n := range int64(50) {
			f.do(deleteCommand(fmt.Sprintf("k%04d", 37*n), ""), putCommand(fmt.Sprintf("k%04d+", 41*n), nil))
			for _, r := range lists {
				var page *kvpb.RangeResponse
				var err error
				rows := f.cost(func() { page, err = f.Published().Range(r) })
				must(t, err)
				if page.Count != keys-n*r.Limit || n > 2 && rows > 8*limit {
					t.Fatalf("%v: page %d counts %d keys, and reads %d rows", r, n, page.Count, rows)
				}
				if last := page.Kvs[len(page.Kvs)-1].Key; order == kvpb.RangeRequest_DESCEND {
					r.RangeEnd = last
				} else {
					r.Key = append(last, 0)
				}
			}
		}
	}
}
