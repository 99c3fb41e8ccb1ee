package admincmd

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// Each sample reads one page of recent changes, whatever the write rate. The page starts at most sampledRevisionsMax revisions back, and
// has up to samplePageBytes bytes, but at least one change. The last samplePagesMax pages are kept.
const (
	sampledRevisionsMax = 500
	samplePageBytes     = 64 << 10
	samplePagesMax      = 5
)

// minShare is the share of all changes that a prefix needs to be listed.
const minShare = 0.05

// changeRate is the rate of changes of one key, or of the keys with a prefix that are not
// listed separately.
type changeRate struct {
	Prefix string  `json:"prefix"` // "" for all other keys
	Rate   float64 `json:"changes_per_second"`
	Share  float64 `json:"share"`
}

// changeSampler estimates the rates of changes from a sample of the change feed.
type changeSampler struct {
	at       time.Time // the time of the previous sample
	revision int64     // the cluster's revision at the previous sample
	pages    []changePage
	denied   bool
}

// changePage holds the keys that were sampled in one interval. Each sampled key stands for weight changes.
type changePage struct {
	keys   []string
	weight float64
	took   time.Duration
}

// sample reads changes up to revision, and returns the busiest prefixes or why they are unknown.
func (s *changeSampler) sample(ctx context.Context, c *client.Client, revision int64) (list []changeRate, unknown string) {
	const denied = "requires read access to all keys"
	if s.denied {
		return nil, denied
	}
	now, last := time.Now(), s.revision
	if last == 0 || revision < last { // the first sample, or a restored cluster
		*s = changeSampler{at: now, revision: revision}
		return nil, ""
	}
	page := changePage{took: now.Sub(s.at)}
	if revision > last {
		after := max(last, revision-sampledRevisionsMax)
		var resp kvpb.FeedResponse
		from := api.End(after)
		err := c.Call(ctx, api.SubjectFeed, &kvpb.FeedRequest{After: &kvpb.Position{Revision: from.Revision, Sub: from.Sub}, MaxBytes: samplePageBytes}, &resp)
		switch {
		case errors.Is(err, client.ErrPermissionDenied):
			s.denied = true
			return nil, denied
		case err != nil:
			return s.busiest(), term.ErrorLine(err)
		}
		revision = max(revision, resp.GetThrough().GetRevision())
		page.weight = float64(revision-last) / float64(max(resp.GetThrough().GetRevision()-after, 1))
		for _, e := range resp.GetEvents() {
			page.keys = append(page.keys, string(e.GetKv().GetKey()))
		}
	}
	s.at, s.revision = now, revision
	s.add(page)
	return s.busiest(), ""
}

func (s *changeSampler) add(p changePage) {
	s.pages = append(s.pages, p)
	s.pages = s.pages[max(len(s.pages)-samplePagesMax, 0):]
}

// busiest attributes each sampled change to its longest prefix that has at least minShare of all changes, and returns the rates.
func (s *changeSampler) busiest() []changeRate {
	counts, total, seconds := map[string]float64{}, 0.0, 0.0
	for _, p := range s.pages {
		seconds += p.took.Seconds()
		for _, key := range p.keys {
			total += p.weight
			for prefix := range prefixesOf(key) {
				counts[prefix] += p.weight
			}
		}
	}
	list := []changeRate{}
	byLength := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b))
	})
	for _, prefix := range byLength {
		n, least := counts[prefix], minShare*total
		if prefix == "" {
			least = total / 1000 // a small minimum that is above any rounding error
		}
		if n < least {
			continue
		}
		list = append(list, changeRate{Prefix: prefix, Rate: n / seconds, Share: n / total})
		for above := range prefixesOf(prefix) {
			counts[above] -= n
		}
	}
	slices.SortStableFunc(list, func(a, b changeRate) int { return cmp.Compare(b.Rate, a.Rate) })
	return list
}

// prefixesOf yields the key, each of its prefixes that ends in a slash, and "".
func prefixesOf(key string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for more := key != "" && yield(key); more; {
			key = key[:strings.LastIndexByte(key[:max(len(key)-1, 0)], '/')+1]
			more = yield(key)
			if key == "" {
				return
			}
		}
	}
}
