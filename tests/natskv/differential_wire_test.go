package natskv

import (
	"encoding/json"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A program that puts a message which it has read elsewhere sends its headers along.
func (d *differential) informativeHeaders() {
	d.createBucket(d.bucket)
	for _, name := range []string{"Nats-Stream", "Nats-Subject", "Nats-Sequence", "Nats-Time-Stamp", "Nats-Last-Sequence", "Nats-Num-Pending", "Nats-Msg-Size", "Nats-Custom"} {
		d.both("a put with "+name, func(s *side) string {
			ack, err := s.js.PublishMsg(s.ctx, message("$KV."+s.name+".a", name, name, "1"))
			if err != nil {
				return s.failure(err)
			}
			return s.wrote("a", ack.Sequence, nil)
		})
	}
}

// Strict clients reject the fields that a JetStream with its default settings does not send.
func (d *differential) infoFields() {
	d.createBucket(d.bucket)
	var fields [2]map[string]any
	for i, s := range d.sides {
		reply, _ := ask(d.t, s.js.Conn(), message("$JS.API.STREAM.INFO.KV_"+s.name, ""))
		must.OK(d.t, json.Unmarshal(reply.Data, &fields[i]))
	}
	for name := range fields[1] {
		if _, ok := fields[0][name]; !ok {
			d.t.Errorf("only Kvorum has the field %q", name)
		}
	}
	reply, _ := ask(d.t, d.sides[1].js.Conn(), message("$JS.kvorum.API.STREAM.INFO.KV_"+d.bucket.Bucket, ""))
	must.OK(d.t, json.Unmarshal(reply.Data, &fields[1]))
	if fields[1]["domain"] != "kvorum" {
		d.t.Errorf("a request to the domain got %s", reply.Data)
	}
}
