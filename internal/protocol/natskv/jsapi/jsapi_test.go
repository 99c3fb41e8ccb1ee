package jsapi

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const bucketJSON = `{"name":"KV_b","subjects":["$KV.b.>"],"max_msgs_per_subject":5`

func TestSettings(t *testing.T) {
	for extra, reason := range map[string]string{
		``: "",
		`,"mirror":null,"sources":[],"placement":{"cluster":""},"consumer_limits":{},"no_ack":false,"persist_mode":"default","max_bytes":-1`: "",
		`,"subjects":["$KV.b.*"]`:                                 "",
		`,"num_replicas":5,"storage":"memory","compression":"s2"`: "",

		`,"mirror":{"name":"KV_a"}`:    `"mirror"`,
		`,"republish":{"dest":"x"}`:    `"republish"`,
		`,"allow_atomic":true`:         `"allow_atomic"`,
		`,"a_future_feature":1`:        `"a_future_feature"`,
		`,"max_bytes":1000`:            "max_bytes",
		`,"retention":"workqueue"`:     "retention",
		`,"max_msgs_per_subject":65`:   "history",
		`,"max_age":1000`:              "max age",
		`,"subjects":["$KV.b.>","x"]`:  "subjects",
		`,"name":"KV_c"`:               "does not match",
		`,"max_msgs_per_subject":"no"`: "invalid JSON",
	} {
		_, err := ParseSettings("b", []byte(bucketJSON+extra+"}"))
		if (err == nil) != (reason == "") || err != nil && !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: %v, want %q", extra, err, reason)
		}
	}
}

// A note waits in memory and shares a message with other writes, so it is checked first.
func TestNote(t *testing.T) {
	for note, want := range map[string]string{"a%20b": "a b", "é\rx": "%C3%A9%0Dx", "\xff": "", "%FF": "", strings.Repeat("n", 257): ""} {
		var w Write
		if err := w.Parse("$KV.b.k", []byte("NATS/1.0\r\nKv-Note: "+note+"\r\n\r\n"), nil); (err != nil) != (want == "") || w.Note != want {
			t.Errorf("%.20q became %.20q, %v", note, w.Note, err)
		}
	}
}

// checkError fails unless an error is small, and safe in a header.
func checkError(t *testing.T, err error) {
	t.Helper()
	e := ErrorOf(err)
	if h := e.Header(); len(h) > 2*maxDescriptionBytes || bytes.Count(h, []byte("\n")) != 2 || !json.Valid(e.Body("")) {
		t.Fatalf("the error %q", h)
	}
}

// What STREAM.INFO says of a bucket creates the same bucket again.
func FuzzSettings(f *testing.F) {
	f.Add([]byte(bucketJSON + `,"max_age":1000000000,"subject_delete_marker_ttl":2000000000,"max_msg_size":9,"metadata":{"a":"b","_nats.x":"1"}}`))
	f.Add([]byte(bucketJSON + `,"max_age":1000000001,"subject_delete_marker_ttl":1000000001}`))
	f.Add([]byte(bucketJSON + `,"subjects":["$KV.b.*"]}`))
	f.Add([]byte(`{"` + strings.Repeat(`\r\né`, 500) + `":1}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		settings, err := ParseSettings("b", body)
		if err != nil {
			checkError(t, err)
			return
		}
		info, _ := json.Marshal(InfoOf(&kvpb.Bucket{Name: "b", Settings: settings}).Config)
		if again, err := ParseSettings("b", info); len(info) <= MaxRequestBytes && (err != nil || !proto.Equal(settings, again)) {
			t.Fatalf("%v became %v, %v", settings, again, err)
		}
	})
}

func FuzzConsumer(f *testing.F) {
	f.Add([]byte(`{"stream_name":"KV_b","config":{"name":"c","deliver_policy":"by_start_sequence","opt_start_seq":3,"filter_subjects":["$KV.b.a.*"]}}`))
	f.Add([]byte(`{"stream_name":"KV_b","config":{"name":"a b"}}`))
	f.Add([]byte(`{"stream_name":"KV_b","config":{"durable_name":"d","ack_policy":"all","max_ack_pending":-1}}`))
	f.Add([]byte(`{"batch":5,"expires":1000,"no_wait":true}`))
	f.Add([]byte(`99999999999999999999`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if c, filters, err := ParseConsumer("b", "", body); err != nil {
			checkError(t, err)
		} else if strings.ContainsAny(c.Name, " .@\r\n") || len(filters) == 0 || c.Inactive <= 0 || c.Inactive > maxDurableInactive || c.Acknowledged() && (c.MaxAckPending < 1 || c.MaxAckPending > maxAckPending) {
			t.Fatalf("accepted %+v", c)
		}
		if p, err := ParsePull(body); err != nil {
			checkError(t, err)
		} else if p.Batch < 1 || p.Expires <= 0 || p.Expires > maxInactive {
			t.Fatalf("accepted %+v", p)
		}
	})
}

func header(lines ...string) []byte {
	return []byte("NATS/1.0\r\n" + strings.Join(lines, "\r\n") + "\r\n\r\n")
}

func TestWriteHeaders(t *testing.T) {
	var w Write
	h := header("KV-Operation: PURGE", "Nats-Rollup: sub", "Nats-TTL: 90", "Nats-Expected-Last-Subject-Sequence: 0", "Traceparent: x")
	want := &kvpb.BucketWriteRequest{Key: []byte("/b/a/c"), Operation: kvpb.BucketWriteRequest_PURGE, TtlMillis: 90_000, ExpectedRevision: new(int64), HeaderBytes: int64(len(h))}
	if err := w.Parse("$KV.b.a.c", h, nil); err != nil || !proto.Equal(&w.Request, want) {
		t.Fatalf("%v, %v", &w.Request, err)
	}
	for _, line := range []string{
		"Nats-Expected-Last-Sequence: 3", "Nats-Expected-Last-Subject-Sequence: x", "Nats-Expected-Last-Subject-Sequence-Subject: $KV.b.>", "Nats-Expected-Stream: KV_c",
		"Nats-Rollup: all", "Nats-Rollup: sub", "Nats-Batch-Id: 1", "Nats-Incr: +1", "Kv-Add: 1", "Nats-TTL: 10ms", "Nats-TTL: -5", "KV-Operation: MOVE",
		"Kv-Note: two\nlines", "Kv-Note: subject\n\nbody: text", "Other: two\r\nlines",
	} {
		if err := new(Write).Parse("$KV.b.a", header(line), nil); err == nil {
			t.Errorf("%s is accepted", line)
		}
	}
}

func FuzzWrite(f *testing.F) {
	f.Add("$KV.b.a", header("KV-Operation: DEL", "Nats-TTL: never", "Nats-Msg-Id: 1"))
	f.Add("$KV.b.\r\n", []byte("NATS/1.0"))
	f.Fuzz(func(t *testing.T, subject string, h []byte) {
		var w Write
		if err := w.Parse(subject, h, nil); err != nil {
			checkError(t, err)
			return
		}
		e := EntryOf(w.Bucket, &kvpb.Event{Kv: &kvpb.KeyValue{Key: w.Request.Key}})
		got, err := nats.DecodeHeadersMsg(e.AppendDirectHeader(nil, w.Bucket))
		if err != nil || got.Get("Nats-Subject") != subject || !json.Valid(AppendPubAck(nil, w.Bucket, "d", 1, true)) {
			t.Fatalf("%q comes back as %v, %v", subject, got, err)
		}
	})
}

func FuzzAck(f *testing.F) {
	d := Delivery{Bucket: "b", Consumer: "c", Incarnation: "i", First: 7}
	subject := string(d.Append(nil, &Entry{}, 2, 9, 0))
	for body, want := range map[string]Ack{
		"": {}, "+ACK": {}, "+WPI": {Kind: AckProgress}, "+TERM why": {Kind: AckTerm}, "+NXT 5": {Kind: AckNext, Pull: []byte("5")},
		"-NAK": {Kind: AckNegative}, "-NAK 2s": {Kind: AckNegative, Delay: 2e9}, `-NAK {"delay": 1.5e9}`: {Kind: AckNegative, Delay: 1.5e9},
	} {
		want.Delivery = d
		if got, ok := ParseAck(subject, []byte(body)); !ok || !reflect.DeepEqual(got, want) {
			f.Errorf("%q is %+v, %v", body, got, ok)
		}
		f.Add(subject, []byte(body))
	}
	f.Add(subject, []byte(`-NAK {"delay":1e300}`))
	f.Add("a.b", []byte("+WHAT"))
	f.Fuzz(func(t *testing.T, subject string, body []byte) {
		if a, ok := ParseAck(subject, body); ok && (a.Bucket == "" || a.Delay < 0 || a.Delay > maxDurableInactive) {
			t.Fatalf("accepted %+v", a)
		}
	})
}

func TestInfoIgnoresForeignConfig(t *testing.T) {
	info := func(config string) string {
		body, _ := json.Marshal(InfoOf(&kvpb.Bucket{Name: "b", Settings: &kvpb.BucketSettings{Config: []byte(config)}}).Config)
		return string(body)
	}
	for _, config := range []string{`null`, `{}`, `{"owner":"me"}`, `{"name":"b","storage":"s3","sealed":true}`, `{"name":"KV_b","sealed":1}`} {
		if got, want := info(config), info(""); got != want {
			t.Errorf("%s: got %s, want %s", config, got, want)
		}
	}
}
