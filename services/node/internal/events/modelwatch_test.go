package events

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/services/etcd/hub"
)

// modelWatch is a watch that resumes, and what it has got.
type modelWatch struct {
	key, end  string
	after     api.Position
	got       []string // see describeEvent
	compacted bool
}

func describeEvent(deleted bool, revision int64, key, value []byte) string {
	return fmt.Sprintf("%d %.20q=%s deleted=%t", revision, key, value, deleted)
}

// resumeWatches resumes random watches at the node, with long polls and through a gateway's hub, and judges what they get.
func (m *model) resumeWatches() error {
	var polled, etcd []*modelWatch
	for range 6 {
		polled, etcd = append(polled, m.randomWatch(true)), append(etcd, m.randomWatch(false))
	}
	for _, w := range polled {
		m.resumeByPolls(w)
	}
	m.resumeInHub(etcd)
	for _, w := range slices.Concat(polled, etcd) {
		if err := m.judge(w); err != nil {
			return fmt.Errorf("the watch of [%.20q, %.20q) after %v, with the history compacted up to %d, %w", w.key, w.end, w.after, m.state().Compacted, err)
		}
	}
	return nil
}

// randomWatch returns a watch that has seen a random revision, or one of the last events of its range. With insideRevision, it may
// have seen only a part of a revision.
func (m *model) randomWatch(insideRevision bool) *modelWatch {
	key := pick(m, modelKeys...)
	w := &modelWatch{key: key, after: api.End(m.rng.Int64N(m.state().Revision + 1))}
	switch m.rng.IntN(8) {
	case 0, 1, 2, 3:
		w.key = key[:min(len(key), 2+m.rng.IntN(3))]
		w.end = string(keyspace.PrefixEnd([]byte(w.key)))
	case 4:
		w.end = pick(m, "\x00", "/y")
	}
	if all := m.eventsOf(w); len(all) > 0 && m.rng.IntN(3) > 0 {
		last := position.Of(all[max(0, len(all)-1-m.rng.IntN(2))])
		w.after = api.End(last.Revision - m.rng.Int64N(2))
		if insideRevision && m.rng.IntN(4) == 0 {
			w.after = last
		}
	}
	return w
}

// eventsOf returns all events that the range of a watch has ever had.
func (m *model) eventsOf(w *modelWatch) []*kvpb.Event {
	return slices.DeleteFunc(slices.Clone(m.events), func(e *kvpb.Event) bool { return !keyspace.Contains(w.key, w.end, e.GetKv().GetKey()) })
}

func (m *model) judge(w *modelWatch) error {
	compacted, seen := m.state().Compacted, w.after.Revision
	if w.after != api.End(seen) {
		seen--
	}
	var want []string
	mayBeHidden, hiddenFrom := false, math.MaxInt // hiddenFrom is the index in want of the first value that must be hidden
	changed, exists := false, false               // from seen up to the compacted revision, and at that revision
	for _, e := range m.eventsOf(w) {
		kv, deleted := e.GetKv(), e.GetType() == kvpb.Event_DELETE
		if position.Of(e).After(w.after) {
			if mayBeHidden = mayBeHidden || m.purgedFor(e) >= purgeDelay; m.purgedFor(e) >= purgeDeadline {
				hiddenFrom = min(hiddenFrom, len(want))
			}
			want = append(want, describeEvent(deleted, kv.GetModRevision(), kv.GetKey(), kv.GetValue()))
		}
		if kv.GetModRevision() <= compacted {
			changed, exists = changed || kv.GetModRevision() > seen, !deleted
		}
	}
	behind := seen < compacted-1
	sawLost := slices.ContainsFunc(m.gaps, func(gap [2]int64) bool { return gap[0] < w.after.Revision && w.after.Revision < gap[1] })
	provable := !changed && !sawLost && (w.end == "" && exists || !m.lost && seen >= m.since)
	if behind && provable {
		m.proven++
	}
	if !behind && hiddenFrom < len(want) {
		m.hidden++
	}
	switch {
	case len(w.got) > hiddenFrom:
		return fmt.Errorf("gets %q, but the value of %q was purged", w.got, want[hiddenFrom])
	case w.compacted && (!behind || provable) && !mayBeHidden:
		return fmt.Errorf("ends as compacted, but must get %q", want)
	case !w.compacted && behind && sawLost:
		return fmt.Errorf("gets %q, but has seen a revision that a restore has lost", w.got)
	case !w.compacted && !slices.Equal(w.got, want), len(w.got) > len(want), !slices.Equal(w.got, want[:len(w.got)]):
		return fmt.Errorf("gets %q, want %q", w.got, want)
	}
	return nil
}

// resumeByPolls follows the range of a watch up to the newest revision, as a client of kv.feed does.
func (m *model) resumeByPolls(w *modelWatch) {
	maxBytes := pick[int64](m, 0, 1)
	for after := w.after; api.End(m.state().Revision).After(after); {
		page, err := pollFeed(m.feed, ClientPoll, &kvpb.FeedRequest{After: position.Wire(after), Key: []byte(w.key), RangeEnd: []byte(w.end), MaxBytes: maxBytes})
		if w.compacted = api.KindOf(err) == api.KindCompacted; w.compacted {
			return
		}
		through := position.From(page.GetThrough())
		if err != nil || !through.After(after) {
			m.t.Fatalf("a poll after %v advances to %v, with the error %v", after, through, err)
		}
		for _, e := range page.GetEvents() {
			w.got = append(w.got, describeEvent(e.GetType() == kvpb.Event_DELETE, e.GetKv().GetModRevision(), e.GetKv().GetKey(), e.GetKv().GetValue()))
		}
		after = through
	}
}

// resumeInHub resumes watches on one stream of a new gateway, until each of them is up to date or canceled.
func (m *model) resumeInHub(watches []*modelWatch) {
	source := feedSource{feed: m.feed, compacted: pick(m, 0, m.state().Compacted)}
	h, ctx := hub.New(source, discardLog), waittest.Context(m.t)
	defer waittest.Run(m.t, func(ctx context.Context) error { h.Run(ctx); return nil })()
	s := h.Stream(time.Hour)
	defer s.Close()
	for i, w := range watches {
		must.OK(m.t, s.Watch(ctx, int64(i+1), hub.Spec{Key: w.key, End: w.end, From: w.after.Revision + 1}))
	}
	s.Progress()
	for {
		switch message := must.In(m.t).Get(s.Next(ctx)); {
		case message.Kind == hub.Progress && message.Watch == hub.All:
			return
		case message.Kind == hub.Canceled:
			watches[message.Watch-1].compacted = true
		case message.Kind == hub.Events:
			w := watches[message.Watch-1]
			w.got = append(w.got, describeBatch(message.Batch)...)
		}
	}
}

// describeBatch decodes the events of a batch, which are in etcd's encoding. Only the gateway may import etcd's types.
func describeBatch(b *hub.Batch) (described []string) {
	const eventsField, typeField, kvField, keyField, modRevisionField, valueField = 11, 1, 2, 1, 3, 5
	wire, ends := b.Wire()
	start := 0
	for _, end := range ends {
		event, _ := protowire.ConsumeBytes(wireField(wire[start:end], eventsField))
		kv, _ := protowire.ConsumeBytes(wireField(event, kvField))
		key, _ := protowire.ConsumeBytes(wireField(kv, keyField))
		value, _ := protowire.ConsumeBytes(wireField(kv, valueField))
		revision, _ := protowire.ConsumeVarint(wireField(kv, modRevisionField))
		described, start = append(described, describeEvent(wireField(event, typeField) != nil, int64(revision), key, value)), end
	}
	return described
}

// wireField returns the encoded value of a field of a protobuf message, or nil.
func wireField(message []byte, want protowire.Number) []byte {
	for len(message) > 0 {
		number, _, size := protowire.ConsumeField(message)
		if number == want {
			return message[protowire.SizeTag(number):size]
		}
		message = message[size:]
	}
	return nil
}

// feedSource connects a gateway's hub to a node whose state does not change.
type feedSource struct {
	feed      *Feed
	compacted int64 // as far as the gateway knows
}

var _ hub.Resumer = feedSource{}

func (s feedSource) CompactedByClient() int64 { return 0 }

func (s feedSource) Seen() (revision, compacted int64) { return s.feed.State().Revision, s.compacted }

func (s feedSource) Revision(context.Context) (revision int64, users uint64, err error) {
	return s.feed.State().Revision, 0, nil
}

func (s feedSource) Follow(ctx context.Context, _ api.Position, _ func(*kvpb.FeedResponse) error) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s feedSource) Page(_ context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	return pollFeed(s.feed, ServicePoll, r)
}

// pollResult is a request that may read everything, and that receives its error, or nil with the answer.
type pollResult chan error

func (pollResult) Sender() fair.Sender             { return fair.Sender{} }
func (pollResult) Permitted(*mvcc.Published) error { return nil }
func (r pollResult) Fail(err error)                { r <- err }

func pollFeed(f *Feed, class PollClass, ask *kvpb.FeedRequest) (page *kvpb.FeedResponse, err error) {
	result := make(pollResult, 1)
	f.Serve(Poll{PollRequest: result, Ask: ask, Class: class}, func(answer *kvpb.FeedResponse) {
		page = answer
		result <- nil
	})
	err = <-result
	return page, err
}
