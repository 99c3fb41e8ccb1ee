package server

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/services/node/internal/requestlog"
)

func TestSender(t *testing.T) {
	inBatch := part{in: &batch{request: &request{sender: fair.Named("batch")}}}
	behind := nats.Header{api.HeaderSender: {"10.0.0.1:1"}}
	for _, c := range []struct {
		principal string
		header    nats.Header
		part      part
		want      string
	}{
		{auth.Anonymous, nil, part{}, "_INBOX.a"},
		{auth.Anonymous, behind, part{}, "10.0.0.1:1"},
		{auth.Anonymous, behind, inBatch, "10.0.0.1:1"},
		{auth.Anonymous, nil, inBatch, "batch"},
		{auth.Gateway, behind, part{}, "10.0.0.1:1"},
		{"7", behind, inBatch, "7"},
	} {
		r := &request{Request: requestlog.Request{Msg: &nats.Msg{Header: c.header}, ReplyTo: "_INBOX.a.1"}, part: c.part}
		if r.identify(c.principal); r.sender.Name != c.want {
			t.Errorf("%+v: the sender is %q", c, r.sender.Name)
		}
	}
}
