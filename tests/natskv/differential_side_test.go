package natskv

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// startJetStream starts a real JetStream server, and returns its URL.
func startJetStream(t *testing.T) string {
	return natstest.Start(t, &server.Options{JetStream: true}).ClientURL()
}

// A side is a client of one bucket on one server. It describes results without what may differ:
// revisions become the numbers of the writes that made them.
type side struct {
	t      *testing.T
	ctx    context.Context
	js     jetstream.JetStream
	legacy nats.JetStreamContext
	name   string

	apis      [2]keyValueAPI
	kv        jetstream.KeyValue
	stream    jetstream.Stream
	revisions []uint64   // of the writes, from 1 on
	observer  *kvWatcher // tells the revisions of deletes
	watches   []openWatch
}

type openWatch struct {
	*kvWatcher
	watchOptions
}

func newSide(t *testing.T, url, bucket string) *side {
	nc := connect(t, url)
	return &side{
		t: t, ctx: waittest.Context(t), name: bucket,
		js: must.In(t).Get(jetstream.New(nc, jetstream.WithDefaultTimeout(patience))), legacy: must.In(t).Get(nc.JetStream(nats.MaxWait(patience))),
	}
}

// open binds both APIs to the bucket, which is empty.
func (s *side) open() {
	s.kv, s.stream = must.In(s.t).Get(s.js.KeyValue(s.ctx, s.name)), must.In(s.t).Get(s.js.Stream(s.ctx, "KV_"+s.name))
	s.apis, s.revisions = [2]keyValueAPI{currentAPI{s.ctx, s.kv}, legacyAPI{s.ctx, must.In(s.t).Get(s.legacy.KeyValue(s.name))}}, []uint64{0}
	s.observe()
}

func (s *side) observe() {
	s.observer = must.In(s.t).Get(s.apis[0].watch(watchOptions{updatesOnly: true}))
}

func (s *side) stopWatches() {
	for _, w := range append(s.watches, openWatch{kvWatcher: s.observer}) {
		must.OK(s.t, w.stop())
	}
	s.watches = nil
}

// revision returns that of a write, and one far in the future for a number that no write has.
func (s *side) revision(write int) uint64 {
	if write >= len(s.revisions) {
		return 1 << 40
	}
	return s.revisions[write]
}

func (s *side) number(revision uint64) string {
	if n, found := slices.BinarySearch(s.revisions, revision); found {
		return fmt.Sprint("#", n)
	}
	return fmt.Sprint("unknown revision ", revision)
}

var lastSequence = regexp.MustCompile(`wrong last sequence: (\d+)`)

// failure describes an error. Of those from the server, only the number counts, and the revision.
func (s *side) failure(err error) string {
	if err == nil {
		return "ok"
	}
	if m := lastSequence.FindStringSubmatch(err.Error()); m != nil {
		return strings.Replace(err.Error(), m[0], "the last is "+s.number(must.In(s.t).Get(strconv.ParseUint(m[1], 10, 64))), 1)
	}
	if code := errorCode(err); code != 0 {
		return fmt.Sprint("error ", code)
	}
	return err.Error()
}

func (s *side) entry(e *kvEntry, err error) string {
	if e == nil {
		return s.failure(err)
	}
	plausible := time.Since(e.created).Abs() < 24*time.Hour
	return fmt.Sprintf("{%s %s=%q %s, %d pending, timed %v}", s.number(e.revision), e.key, e.value, e.operation, e.delta, plausible)
}

// wrote describes the result of a write, and what each watch gets for it. revision is 0 for a
// delete or purge.
func (s *side) wrote(key string, revision uint64, err error) string {
	if err != nil {
		return s.failure(err)
	}
	e := must.In(s.t).Get(s.observer.next())
	if e.revision <= s.revisions[len(s.revisions)-1] || revision != 0 && revision != e.revision {
		s.t.Fatalf("the write of %s returned revision %d after %v, and the watch got %+v", key, revision, s.revisions, e)
	}
	s.revisions = append(s.revisions, e.revision)
	got := s.entry(e, nil)
	for _, w := range s.watches {
		matches := slices.ContainsFunc(w.filters, func(f string) bool { return server.SubjectMatchesFilter(key, f) })
		if (matches || len(w.filters) == 0) && (revision != 0 || !w.ignoreDeletes) {
			got += "\n" + s.entry(w.next())
		}
	}
	return got
}

// watch describes the initial values of a watch, which stays open in the place of an older one.
func (s *side) watch(api int, o watchOptions) (got string) {
	w, err := s.apis[api].watch(o)
	if err != nil {
		return s.failure(err)
	}
	for !o.updatesOnly {
		e, err := w.next()
		got += "\n" + s.entry(e, err)
		if e == nil {
			break
		}
	}
	s.watches = append(s.watches, openWatch{w, o})
	if len(s.watches) > 3 {
		must.OK(s.t, s.watches[0].stop())
		s.watches = s.watches[1:]
	}
	return got
}

// message describes a raw entry as clients of other languages see it.
func (s *side) message(m *jetstream.RawStreamMsg, err error) string {
	if err != nil {
		return s.failure(err)
	}
	return fmt.Sprintf("%s %s=%q %q", s.number(m.Sequence), m.Subject, m.Data, m.Header.Get("KV-Operation"))
}
