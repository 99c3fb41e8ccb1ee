package admin

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// ScanSizes iterates over the folders and keys that a sizes request selects, in the order of their names. If an entry spans several
// pages, ScanSizes adds up its parts. The iteration ends after the first error, which is yielded with the incomplete entry that was
// being read, or with nil.
func ScanSizes(ctx context.Context, c *client.Client, first *kvpb.SizesRequest) iter.Seq2[*kvpb.Size, error] {
	return func(yield func(*kvpb.Size, error) bool) {
		ctx := client.OneStore(ctx)
		var open *kvpb.Size // the last entry so far, which may continue on the next page
		for req := proto.CloneOf(first); ; {
			var page kvpb.SizesResponse
			if err := c.Call(ctx, api.SubjectSizes, req, &page); err != nil {
				yield(open, err)
				return
			}
			for _, e := range page.GetSizes() {
				if open != nil && bytes.Equal(open.GetName(), e.GetName()) {
					addSize(open, e)
					continue
				}
				if open != nil && !yield(open, nil) {
					return
				}
				open = e
			}
			if req.From, req.FromVersion = page.GetNext(), page.GetNextVersion(); len(req.From) == 0 {
				break
			}
		}
		if open != nil {
			yield(open, nil)
		}
	}
}

// addSize adds the numbers of an entry to a sum.
func addSize(sum, e *kvpb.Size) {
	sum.Keys += e.GetKeys()
	sum.LiveBytes += e.GetLiveBytes()
	sum.HistoryBytes += e.GetHistoryBytes()
	sum.RetainedBytes += e.GetRetainedBytes()
}

// totalBytes returns all bytes of an entry.
func totalBytes(e *kvpb.Size) int64 {
	return e.GetLiveBytes() + e.GetHistoryBytes() + e.GetRetainedBytes()
}

// SizeRanking is the largest entries of a scan.
type SizeRanking struct {
	Largest     []*kvpb.Size // largest first, then by name
	Omitted     int64        // the number of other entries
	Rest, Total *kvpb.Size   // the sums of the other entries, and of all
}

// RankSizes returns up to limit entries, and keeps at most twice as many in memory. limit is at least 1.
func RankSizes(entries iter.Seq2[*kvpb.Size, error], limit int) (*SizeRanking, error) {
	r := &SizeRanking{Rest: &kvpb.Size{}, Total: &kvpb.Size{}}
	for e, err := range entries {
		if err != nil {
			return nil, err
		}
		addSize(r.Total, e)
		if r.Largest = append(r.Largest, e); len(r.Largest) == 2*limit {
			r.trim(limit)
		}
	}
	r.trim(limit)
	return r, nil
}

func (r *SizeRanking) trim(limit int) {
	slices.SortFunc(r.Largest, func(a, b *kvpb.Size) int {
		return cmp.Or(cmp.Compare(totalBytes(b), totalBytes(a)), bytes.Compare(a.GetName(), b.GetName()))
	})
	kept := min(limit, len(r.Largest))
	for _, e := range r.Largest[kept:] {
		addSize(r.Rest, e)
		r.Omitted++
	}
	r.Largest = r.Largest[:kept]
}
