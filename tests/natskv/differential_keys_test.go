package natskv

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// counts describes the bucket's state, with the subjects that match a filter.
func (s *side) counts(filter string) string {
	state := must.In(s.t).Get(s.stream.Info(s.ctx, jetstream.WithSubjectFilter("$KV."+s.name+"."+filter))).State
	got := fmt.Sprintf("%d entries of %d keys, %q", state.Msgs, state.NumSubjects, fmt.Sprint(state.Subjects))
	if state.Msgs > 0 {
		got += ", from " + s.number(state.FirstSeq)
	}
	return got
}

// count compares the counts. JetStream's size includes its own framing, so Kvorum's is compared
// with the keys and values that JetStream has.
func (d *differential) count() {
	filter := d.filter()
	d.both("count "+filter, func(s *side) string { return s.counts(filter) })
	entries, _ := d.sides[0].apis[0].history(">") // it fails if there are none
	var want uint64
	for _, e := range entries {
		stored, _ := keymap.Key(d.bucket.Bucket, e.key)
		want += uint64(len(stored) + len(e.value))
	}
	if s := d.sides[1]; must.In(d.t).Get(s.kv.Status(s.ctx)).Bytes() != want {
		d.t.Fatalf("the bucket has %d bytes, want %d after\n%s", must.In(d.t).Get(s.kv.Status(s.ctx)).Bytes(), want, strings.Join(d.log, "\n"))
	}
}

// subjectPages counts more subjects than one response of Kvorum has.
func (d *differential) subjectPages() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket})
	d.both("count long subjects", func(s *side) string {
		s.stopWatches()
		for i := range 300 { // each & takes six bytes in JSON
			must.In(d.t).Get(s.js.PublishAsync(fmt.Sprint("$KV.", s.name, ".", strings.Repeat("&", 2500), i), nil))
		}
		<-s.js.PublishAsyncComplete()
		return fmt.Sprint(len(must.In(d.t).Get(s.stream.Info(s.ctx, jetstream.WithSubjectFilter(">"))).State.Subjects))
	})
}

// alphabet uses every byte that a subject can have, and keys that resemble each other's stored form.
func (d *differential) alphabet() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, History: 2})
	keys := []string{"user:1", "user=x3A1", "user:1=xRAW", "user=x3A1=xRAW", "user:1.a@b/c", "日本.é\u00a0", "a*", ">a", "$KV", "=x2F"}
	for c := range 256 {
		if key := string([]byte{'k', byte(c), 'k'}); !strings.ContainsAny(key, " \t\r\n\x7f") { // JetStream stores a key with DEL, but finds none
			keys = append(keys, key)
		}
	}
	for _, key := range keys {
		d.both(fmt.Sprintf("put and get %q", key), func(s *side) string {
			subject := "$KV." + s.name + "." + key
			ack, err := s.js.Publish(s.ctx, subject, []byte(key))
			must.OK(d.t, err)
			m, failure := ask(d.t, s.js.Conn(), message("$JS.API.DIRECT.GET.KV_"+s.name+"."+subject, ""))
			return fmt.Sprintf("%s %q %q %s", s.wrote(key, ack.Sequence, nil), m.Header.Get("Nats-Subject"), m.Data, failure)
		})
	}
	d.both("list", func(s *side) string { return s.watch(0, watchOptions{history: true}) })
	for _, filter := range []string{"user:1", "user:1.*", "*.a@b/c", "a*", "日本.>"} {
		d.both("filter, count and purge "+filter, func(s *side) string {
			subject := "$KV." + s.name + "." + filter
			got := s.drain(must.In(d.t).Get(s.stream.CreateConsumer(s.ctx, s.pullConfig(jetstream.ConsumerConfig{FilterSubject: subject})))) + s.counts(filter)
			must.OK(d.t, s.stream.Purge(s.ctx, jetstream.WithPurgeSubject(subject)))
			return got + s.counts(filter)
		})
	}
}

// manyFilters watches with as many filters as Kvorum allows.
func (d *differential) manyFilters() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket})
	var filters []string
	for i := range 2048 {
		filters = append(filters, fmt.Sprint("a.", i), fmt.Sprint("b.*.", i))
	}
	write := func() {
		for _, key := range []string{"a.0", "a.2048", "b.x.2047", "b.x", "a.1000"} {
			d.both("put "+key, func(s *side) string {
				revision, err := s.apis[0].put(key, nil)
				return s.wrote(key, revision, err)
			})
		}
	}
	write()
	d.both("watch", func(s *side) string { return s.watch(0, watchOptions{filters: filters}) })
	write()
}

// awaitExpiry returns when gets find neither a nor b.
func (s *side) awaitExpiry() (got string) {
	for _, key := range []string{"a", "b"} {
		_, err := s.apis[0].get(key, 0)
		for ; err == nil; _, err = s.apis[0].get(key, 0) {
			time.Sleep(20 * time.Millisecond)
		}
		got += s.failure(err)
	}
	return got
}

// bucketTTL lets keys expire by their bucket's TTL, which leaves no marker.
func (d *differential) bucketTTL() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, History: 5, TTL: 200 * time.Millisecond})
	d.both("put and wait", func(s *side) string {
		s.stopWatches() // only those on Kvorum would get markers
		for _, key := range []string{"a", "a", "b"} {
			must.In(d.t).Get(s.apis[0].put(key, []byte("v")))
		}
		got := s.awaitExpiry()
		_, err := s.apis[0].update("a", nil, 0)
		return got + s.failure(err)
	})
}

// changedTTL gives a TTL to a bucket that has keys, and removes it again.
func (d *differential) changedTTL() {
	config := jetstream.KeyValueConfig{Bucket: d.bucket.Bucket}
	d.createBucket(config)
	d.fill("a", "b")
	for _, config.TTL = range []time.Duration{time.Hour, 0, 200 * time.Millisecond} {
		d.both(fmt.Sprint("change the TTL to ", config.TTL), func(s *side) string {
			got := fmt.Sprint(must.In(d.t).Get(must.In(d.t).Get(s.js.UpdateKeyValue(s.ctx, config)).Status(s.ctx)).TTL())
			if config.TTL > 0 && config.TTL < time.Hour {
				return got + s.awaitExpiry()
			}
			return got + s.counts(">")
		})
	}
}

// expiredTogether reads past keys that expire at once. On Kvorum, their markers share a revision.
func (d *differential) expiredTogether() {
	d.createBucket(jetstream.KeyValueConfig{Bucket: d.bucket.Bucket, LimitMarkerTTL: time.Hour})
	d.both("expire, and read one by one", func(s *side) string {
		for i := range 20 {
			must.In(d.t).Get(s.js.PublishAsync(fmt.Sprintf("$KV.%s.k%d", s.name, i), []byte("v"), jetstream.WithMsgTTL(time.Second)))
		}
		<-s.js.PublishAsyncComplete()
		for markers := 0; markers < 20; {
			if must.In(d.t).Get(s.observer.next()).operation != jetstream.KeyValuePut.String() {
				markers++
			}
		}
		must.In(d.t).Get(s.kv.Put(s.ctx, "last", nil))
		c := must.In(d.t).Get(s.stream.OrderedConsumer(s.ctx, jetstream.OrderedConsumerConfig{}))
		var subjects []string
		for len(subjects) < 50 && !slices.Contains(subjects, "$KV."+s.name+".last") {
			subjects = append(subjects, s.pull(c).Subject())
		}
		slices.Sort(subjects)
		return fmt.Sprint(slices.Compact(subjects), must.In(d.t).Get(s.apis[0].status()))
	})
}

// otherClients sends what the KeyValue calls of PHP's and Elixir's clients send.
func (d *differential) otherClients() {
	d.both("create, watch and list", func(s *side) string {
		nc := s.js.Conn()
		request := func(subject, body string) (response struct{ Name string }) {
			m, failure := ask(d.t, nc, message("$JS.API."+subject, body))
			if failure != "" || json.Unmarshal(m.Data, &response) != nil {
				d.t.Fatalf("%s: %s", subject, m.Data)
			}
			return response
		}
		request("STREAM.CREATE.KV_clients", `{"name":"KV_clients","subjects":["$KV.clients.*"],"max_msgs_per_subject":1,"discard":"new"}`)
		s.open()
		got := fmt.Sprint(s.stream.CachedInfo().Config.Subjects)
		read := func(sub *nats.Subscription) *nats.Msg {
			m := must.In(d.t).Get(sub.NextMsgWithContext(s.ctx))
			if m.Header.Get("Status") == "" {
				got += fmt.Sprintf(" %s=%s", m.Subject, m.Data)
			}
			return m
		}
		watcher := must.In(d.t).Get(nc.SubscribeSync(nc.NewInbox()))
		request("CONSUMER.DURABLE.CREATE.KV_clients.w", `{"stream_name":"KV_clients","config":{"durable_name":"w","ack_policy":"none","backoff":null,`+ordered(watcher.Subject)+`}}`)
		for _, key := range []string{"a", "b", "c"} {
			must.In(d.t).Get(s.kv.PutString(s.ctx, key, key))
			read(watcher)
		}
		for _, policy := range []string{"all", "explicit"} {
			name := request("CONSUMER.CREATE.KV_clients", `{"stream_name":"KV_clients","config":{"inactive_threshold":600000000000,"ack_wait":600000000000,"ack_policy":"`+policy+`"}}`).Name
			pages := must.In(d.t).Get(nc.SubscribeSync(nc.NewInbox()))
			for range 2 {
				must.OK(d.t, nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.KV_clients."+name, pages.Subject, []byte(`{"batch":2,"no_wait":true}`)))
				read(pages)
				if read(pages).Reply == "" {
					got += " end"
				}
			}
			request("CONSUMER.DELETE.KV_clients."+name, "")
		}
		return got
	})
}

// wildcardPurge sends what purge("jobs.*") sends in nats-py, which does not check the key.
func (d *differential) wildcardPurge() {
	d.both("purge with wildcards", func(s *side) string {
		kv := must.In(d.t).Get(s.js.CreateKeyValue(s.ctx, jetstream.KeyValueConfig{Bucket: "rollup", History: 5}))
		for _, key := range []string{"jobs", "jobs.a", "jobs.a", "jobs.b", "jobs.b.log", "other.a"} {
			must.In(d.t).Get(kv.PutString(s.ctx, key, "v"))
		}
		must.OK(d.t, kv.Delete(s.ctx, "jobs.b"))
		// The condition does not hold for the matching keys, so this purge must remove nothing.
		_, refusal := ask(d.t, s.js.Conn(), message("$KV.rollup.jobs.*", "", "KV-Operation", "PURGE", "Nats-Rollup", "sub", "Nats-Expected-Last-Subject-Sequence", "0"))
		got := []string{fmt.Sprint(refusal != "", must.In(d.t).Get(kv.Keys(s.ctx)))}
		for _, pattern := range []string{"jobs.*", "jobs.>"} {
			_, failure := ask(d.t, s.js.Conn(), message("$KV.rollup."+pattern, "", "KV-Operation", "PURGE", "Nats-Rollup", "sub"))
			got = append(got, fmt.Sprint(failure, must.In(d.t).Get(kv.Keys(s.ctx)), must.In(d.t).Get(kv.Status(s.ctx)).Values()))
		}
		return fmt.Sprint(got)
	})
}
