package hub

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// laggingSource answers every other request like a node that has not applied the revision yet.
type laggingSource struct {
	*memory
	requests, events atomic.Int64
}

func (s *laggingSource) Page(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	if s.requests.Add(1)%2 == 1 {
		return &kvpb.FeedResponse{Through: r.After}, nil
	}
	page, err := s.memory.Page(ctx, r)
	s.events.Add(int64(len(page.GetEvents())))
	return page, err
}

func TestPassSkipsUnwatchedKeys(t *testing.T) {
	source, keys := &laggingSource{memory: newMemory()}, strings.Split("bcdefghijklmnopqrstuvwxy", "")
	source.write(keys, []byte("v"))
	h := New(source, slog.New(slog.DiscardHandler))
	h.large.revisionBytes = 1
	go h.Run(t.Context())
	watching(t, h, Spec{Key: "a"})
	last := watching(t, h, Spec{Key: "y", End: "\x00"})
	source.write(keys, nil)
	if got, _ := received(t, next(t, last)); !slices.Equal(got, []string{"y"}) {
		t.Errorf("got %q", got)
	}
	if n := source.events.Load(); n != 2 {
		t.Errorf("%d events were read, want one by the hub and one by the watch", n)
	}
}

// A transaction changes keys in any order.
func TestPassMissesNoWatch(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			h, _, keys, deleteAll := deleteMany(t, 1<<20)
			watches := map[*Stream]Spec{}
			for range 1 + rnd.IntN(4) {
				at := rnd.IntN(len(keys) - 3)
				spec := Spec{Key: keys[at], End: []string{"", keys[at+3], "\x00"}[rnd.IntN(3)]}
				watches[watching(t, h, spec)] = spec
			}
			if seed%2 == 0 {
				rnd.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
			}
			deleteAll()
			for s, spec := range watches {
				wanted := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !keyspace.Contains(spec.Key, spec.End, []byte(k)) })
				if got, _ := received(t, next(t, s)); !slices.Equal(got, wanted) {
					t.Errorf("%+v got %q, want %q", spec, got, wanted)
				}
			}
		})
	}
}

func TestCover(t *testing.T) {
	everything := []scope{{}}
	for name, c := range map[string]struct{ watched, want []scope }{
		"no watches":        {},
		"below":             {[]scope{{key: "a", end: "d"}, {key: "b"}}, []scope{{key: "\x00", end: "d"}}},
		"both sides":        {[]scope{{key: "b"}, {key: "x"}, {key: "y"}}, []scope{{key: "\x00", end: "b\x00"}, {key: "x", end: "\x00"}}},
		"a filter of types": {[]scope{{key: "a", end: "\x00", noDelete: true}}, everything},
		"a long bound":      {[]scope{{key: strings.Repeat("x", api.MaxKeyBytes+1)}}, everything},
	} {
		x := newIndex()
		for _, s := range c.watched {
			x.add(&watch{scope: s})
		}
		if got := x.cover("k"); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
