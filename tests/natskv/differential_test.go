package natskv

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

var differentialSeeds = flag.Uint64("differential-seeds", 8, "how many random sequences TestSameAsJetStream runs")

// Random sequences of operations, through both KeyValue APIs of nats.go, have the same results on
// Kvorum as on JetStream. Where they avoid or ignore something, docs/reference/nats-kv.md lists a difference.
func TestSameAsJetStream(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1})
	urls := [2]string{startJetStream(t), c.URLs[0]}
	seeds := *differentialSeeds
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d := newDifferential(t, urls, fmt.Sprint("random", seed), seed)
			d.createBucket(d.config())
			for range 400 {
				d.step()
			}
		})
	}
	if !testing.Short() { // and alone, because its load would delay the scenarios with a TTL
		t.Run("large", func(t *testing.T) { newDifferential(t, urls, "large", 0).largeBucket() })
	}
	for name, scenario := range map[string]func(*differential){
		"expiry": (*differential).expiry, "changed-ttl": (*differential).changedTTL, "bucket-ttl": (*differential).bucketTTL, "expired-together": (*differential).expiredTogether,
		"alphabet": (*differential).alphabet, "filters": (*differential).manyFilters, "acks": (*differential).acknowledgements,
		"durable": (*differential).durable, "subject-pages": (*differential).subjectPages, "clients": (*differential).otherClients,
		"concurrent": (*differential).concurrently, "backlog": (*differential).backlog, "overwritten": (*differential).overwrittenUnacknowledged,
		"purged-backlog": (*differential).purgedBacklog, "removed-no-wait": (*differential).removedWithoutWaiting,
		"wildcard-purge": (*differential).wildcardPurge, "headers": (*differential).informativeHeaders, "info-fields": (*differential).infoFields,
		"message-ids": (*differential).messageIDs, "never": (*differential).neverExpires, "plain-order": (*differential).plainOrder,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(newDifferential(t, urls, name, 0))
		})
	}
}

// differential does the same on JetStream and on Kvorum.
type differential struct {
	*rand.Rand
	t       *testing.T
	sides   [2]*side
	bucket  jetstream.KeyValueConfig
	written []string // the key of each write, from 1 on
	log     []string
}

func newDifferential(t *testing.T, urls [2]string, bucket string, seed uint64) *differential {
	d := &differential{Rand: rand.New(rand.NewPCG(seed, 35)), t: t, sides: [2]*side{newSide(t, urls[0], bucket), newSide(t, urls[1], bucket)}}
	d.bucket.Bucket = bucket
	return d
}

// both runs an operation on both sides, compares the results and returns them.
func (d *differential) both(what string, do func(*side) string) string {
	d.t.Helper()
	want, got := do(d.sides[0]), do(d.sides[1])
	if got != want {
		d.t.Fatalf("%s in %+v\nJetStream: %s\nKvorum:    %s\nafter\n%s", what, d.bucket, want, got, strings.Join(d.log[max(0, len(d.log)-30):], "\n"))
	}
	first, _, _ := strings.Cut(got, "\n")
	d.log = append(d.log, what+": "+first)
	return got
}

func pick[T any](d *differential, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d *differential) sometimes() bool { return d.IntN(4) == 0 }

func (d *differential) key() string {
	return pick(d, "a", "ab", "b", "a.a", "a.b", "b.a", "a.b.c", "a/b", "a/b.c", "=x41", "A-_=")
}

func (d *differential) filter() string {
	return pick(d, d.key(), d.key(), ">", "*", "a.*", "a.>", "*.a", "*.*.c", "*.>", "none")
}

func (d *differential) value() []byte {
	return []byte(pick(d, "", "v", fmt.Sprint(d.Uint32()), "\x00\xff\r\n", strings.Repeat("long", 30+d.IntN(40))))
}

// earlier returns the number of a write: mostly the key's last one, but also 0 and a future one.
func (d *differential) earlier(key string) int {
	if d.IntN(3) == 0 {
		return d.IntN(len(d.written) + 1)
	}
	n := len(d.written) - 1
	for n > 0 && d.written[n] != key {
		n--
	}
	return n
}

func (d *differential) config() jetstream.KeyValueConfig {
	return jetstream.KeyValueConfig{
		Bucket: d.bucket.Bucket, Description: pick(d, "", "text"), History: pick[uint8](d, 0, 1, 2, 5, 64), MaxValueSize: pick[int32](d, 0, 0, 200),
		TTL: pick(d, 0, time.Hour), LimitMarkerTTL: pick(d, 0, time.Hour), Compression: d.sometimes(),
		Storage: pick(d, jetstream.FileStorage, jetstream.MemoryStorage), Metadata: map[string]string{"owner": pick(d, "x", "y")},
	}
}

func (d *differential) createBucket(config jetstream.KeyValueConfig) {
	d.bucket, d.written = config, []string{""}
	d.both("create the bucket", func(s *side) string {
		bucketOf(d.t, s.js.Conn(), config)
		s.open()
		return must.In(d.t).Get(s.apis[0].status())
	})
}

func (d *differential) step() {
	switch n := d.IntN(100); {
	case n < 48:
		d.write()
	case n < 50:
		d.compact()
	case n < 71:
		d.read()
	case n < 74:
		d.count()
	case n < 77:
		d.resume()
	case n < 90:
		d.watch()
	case n < 96:
		d.purge()
	default:
		d.manage()
	}
}

func (d *differential) write() {
	api, key, value, ttl := d.IntN(2), d.key(), d.value(), pick(d, time.Hour, 3*time.Hour)
	expected, operation := d.earlier(key), pick(d, "put", "put", "put", "create", "update", "update", "delete", "purge", "create with TTL", "purge with TTL")
	if strings.HasPrefix(operation, "delete") || strings.HasPrefix(operation, "purge") {
		expected = pick(d, 0, expected)
	}
	d.both(fmt.Sprintf("API %d: %s %s after #%d, %d bytes", api, operation, key, expected, len(value)), func(s *side) string {
		var revision uint64
		var err error
		switch operation {
		case "put":
			revision, err = s.apis[api].put(key, value)
		case "create":
			revision, err = s.apis[api].create(key, value)
		case "update":
			revision, err = s.apis[api].update(key, value[:min(len(value), 100)], s.revision(expected)) // the header's size varies
		case "create with TTL":
			revision, err = s.kv.Create(s.ctx, key, value[:min(len(value), 100)], jetstream.KeyTTL(ttl))
		case "purge with TTL":
			err = s.kv.Purge(s.ctx, key, jetstream.PurgeTTL(ttl))
		default:
			err = s.apis[api].remove(key, operation == "purge", s.revision(expected))
		}
		return s.wrote(key, revision, err)
	})
	if len(d.sides[0].revisions) > len(d.written) {
		d.written = append(d.written, key)
	}
}

// compact compacts Kvorum's history, which no KeyValue client may notice.
func (d *differential) compact() {
	s := d.sides[1]
	reply := must.In(d.t).Get(s.js.Conn().Request(api.SubjectCompact, fmt.Appendf(nil, `{"revision":%d}`, max(1, slices.Max(s.revisions))), patience))
	if err := api.ParseError(reply.Header, reply.Data); err != nil && api.KindOf(err) != api.KindCompacted {
		d.t.Fatal(err)
	}
	d.log = append(d.log, "compact")
}

func (d *differential) read() {
	api, key, filter := d.IntN(2), d.key(), d.filter()
	write, operation := d.earlier(key), pick(d, "get", "get", "get revision", "history", "keys", "filtered keys", "status", "last message", "message")
	d.both(fmt.Sprintf("API %d: %s of %s, #%d or %s", api, operation, key, write, filter), func(s *side) string {
		switch operation {
		case "get":
			return s.entry(s.apis[api].get(key, 0))
		case "get revision":
			return s.entry(s.apis[api].get(key, s.revision(write)))
		case "history":
			entries, err := s.apis[api].history(filter)
			got := s.failure(err)
			for _, e := range entries {
				got += "\n" + s.entry(e, nil)
			}
			return got
		case "keys":
			keys, err := s.apis[api].keys()
			return fmt.Sprint(keys, s.failure(err))
		case "filtered keys":
			lister, err := s.kv.ListKeysFiltered(s.ctx, filter)
			got := s.failure(err)
			if err == nil {
				for key := range lister.Keys() {
					got += " " + key
				}
			}
			return got
		case "last message":
			return s.message(s.stream.GetLastMsgForSubject(s.ctx, "$KV."+s.name+"."+key))
		case "message":
			return s.message(s.stream.GetMsg(s.ctx, s.revision(max(write, 1))))
		}
		status, err := s.apis[api].status()
		return status + s.failure(err)
	})
}

func (d *differential) watch() {
	api, resume := d.IntN(2), 0
	o := watchOptions{filters: []string{d.filter(), d.filter()}[:d.IntN(3)], history: d.sometimes(), ignoreDeletes: d.sometimes(), metaOnly: d.sometimes()}
	o.updatesOnly = !o.history && d.sometimes()
	if api == 0 && !o.updatesOnly && d.sometimes() {
		resume = d.IntN(len(d.written))
	}
	if len(o.filters) == 2 && server.SubjectsCollide(o.filters[0], o.filters[1]) { // only Kvorum allows that
		o.filters = o.filters[:1]
	}
	after := uint64(d.IntN(2)) // as a client resumes
	d.both(fmt.Sprintf("API %d: watch %+v from #%d+%d", api, o, resume, after), func(s *side) string {
		if resume > 0 {
			o.resume = s.revision(resume) + after
		}
		return s.watch(api, o)
	})
}

func (d *differential) purge() {
	if api, age := d.IntN(2), pick(d, -1, time.Hour); d.IntN(3) == 0 {
		d.both(fmt.Sprintf("API %d: purge deletes older than %v", api, age), func(s *side) string { return s.failure(s.apis[api].purgeDeletes(age)) })
		return
	}
	filter, keep, before := d.filter(), uint64(0), pick(d, 0, d.IntN(len(d.written)))
	if before == 0 && d.sometimes() { // Kvorum keeps entries only of a single key
		filter, keep = d.key(), uint64(1+d.IntN(2))
	}
	whole := keep == 0 && d.sometimes()
	if d.IntN(6) == 0 { // inside a token, these are no wildcards
		filter, whole = pick(d, "a*", "a.b*", "*b", "a>"), false
	}
	d.both(fmt.Sprintf("purge the stream (whole: %v) %s, keep %d, before #%d", whole, filter, keep, before), func(s *side) string {
		s.stopWatches() // those on Kvorum would get markers for the removed values
		defer s.observe()
		err := s.stream.Purge(s.ctx, selected([]bool{!whole, keep > 0, before > 0},
			jetstream.WithPurgeSubject("$KV."+s.name+"."+filter), jetstream.WithPurgeKeep(keep), jetstream.WithPurgeSequence(s.revision(before)))...)
		return s.failure(err)
	})
	d.both("all entries", func(s *side) string { return s.watch(0, watchOptions{history: true}) })
	d.count()
}

func (d *differential) manage() {
	next := d.config()
	switch d.IntN(4) {
	case 0:
		config := pick(d, d.bucket, next)
		d.both(fmt.Sprintf("create again with %+v", config), func(s *side) string {
			_, err := s.js.CreateKeyValue(s.ctx, config)
			_, legacyErr := s.legacy.CreateKeyValue(&nats.KeyValueConfig{Bucket: s.name, History: 7})
			return s.failure(err) + ", " + s.failure(legacyErr)
		})
	case 1:
		d.both("delete the bucket", func(s *side) string {
			s.stopWatches()
			got := s.failure(s.legacy.DeleteKeyValue(s.name))
			_, openErr := s.js.KeyValue(s.ctx, s.name)
			_, legacyErr := s.legacy.KeyValue(s.name)
			_, updateErr := s.js.UpdateKeyValue(s.ctx, d.bucket)
			return fmt.Sprint(got, s.failure(openErr), s.failure(legacyErr), s.failure(updateErr), s.failure(s.js.DeleteKeyValue(s.ctx, s.name)), s.listed())
		})
		d.createBucket(next)
	default:
		// JetStream does not change the storage type, nor turn off TTLs per key.
		next.Storage, next.LimitMarkerTTL = d.bucket.Storage, max(next.LimitMarkerTTL, d.bucket.LimitMarkerTTL)
		got := d.both(fmt.Sprintf("update to %+v", next), func(s *side) string {
			_, err := s.js.UpdateKeyValue(s.ctx, next)
			return s.failure(err) + "\n" + must.In(d.t).Get(s.apis[0].status()) + s.listed()
		})
		if strings.HasPrefix(got, "ok") {
			d.bucket = next
		}
	}
}

// listed describes the side's bucket as the lists of all buckets have it.
func (s *side) listed() string {
	var names []string
	for name := range s.js.KeyValueStoreNames(s.ctx).Name() {
		names = append(names, name)
	}
	got := fmt.Sprint(" listed: ", slices.Contains(names, s.name))
	for status := range s.legacy.KeyValueStores() {
		if status.Bucket() == s.name {
			got += fmt.Sprint(" with ", status.Values(), " values")
		}
	}
	return got
}

// expiry lets a key expire, and creates it again.
func (d *differential) expiry() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, LimitMarkerTTL: time.Hour})
	d.both("create with a TTL", func(s *side) string {
		revision, err := s.kv.Create(s.ctx, "k", []byte("v"), jetstream.KeyTTL(time.Second))
		must.OK(d.t, err)
		e := must.In(d.t).Get(s.observer.next())
		if e.revision == revision { // a busy JetStream can remove it before it is delivered
			e = must.In(d.t).Get(s.observer.next())
		}
		s.revisions = append(s.revisions, revision, e.revision)
		return s.entry(e, nil)
	})
	d.both("read the marker", func(s *side) string {
		m := must.In(d.t).Get(s.stream.GetLastMsgForSubject(s.ctx, "$KV."+s.name+".k"))
		return fmt.Sprint(s.number(m.Sequence), m.Header.Get(jetstream.MarkerReasonHeader), s.entry(s.apis[0].get("k", 0)), must.In(d.t).Get(s.apis[0].status()), s.watch(0, watchOptions{}))
	})
	d.both("create it again", func(s *side) string {
		_, early := s.apis[0].update("k", nil, 0)
		revision, err := s.apis[0].create("k", nil)
		return s.failure(early) + s.wrote("k", revision, err)
	})
}
