// Package testkit provides a fake node for the tests of the gateway.
package testkit

import (
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// Answers are what a node says on some subjects.
type Answers map[string]func(*nats.Msg) *nats.Msg

// Answer is what a node says that has done as asked.
func Answer(t testing.TB, m proto.Message) *nats.Msg {
	body, err := proto.Marshal(m)
	if err != nil {
		t.Error(err)
	}
	return &nats.Msg{Header: nats.Header{api.HeaderNode: {"node-1"}, api.HeaderTerm: {"3"}, api.HeaderRevision: {"12"}}, Data: body}
}

// Refusal is an error reply.
func Refusal(kind api.Kind) *nats.Msg {
	e := api.Errorf(kind, "refused")
	return &nats.Msg{Header: e.Header(), Data: e.Body()}
}

// Bus is a bus without nodes, and a connection to answer in their place.
func Bus(t testing.TB) (url string, nc *nats.Conn) {
	t.Helper()
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "node-1", Listen: "127.0.0.1:0",
		RouteListen: "127.0.0.1:0", ClusterName: "kvorum", Secret: "a-secret-of-this-test",
		Login: func(natsbus.Credentials) (natsbus.Client, error) { return natsbus.Client{}, nil }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(bus.Close)
	if nc, err = bus.Service(); err != nil {
		t.Fatal(err)
	}
	return bus.URL(), nc
}

// Connect returns a client whose only node answers as told.
func Connect(t testing.TB, told Answers) *client.Client {
	t.Helper()
	url, nc := Bus(t)
	status := Answer(t, &kvpb.StatusResponse{Node: "node-1", ClusterId: 1, Term: 3, Members: []*kvpb.Member{{Name: "node-1", Id: 2}}})
	if told[api.SubjectStatus] == nil {
		told[api.SubjectStatus] = func(*nats.Msg) *nats.Msg { return status }
	}
	if told[api.SubjectAuthList] == nil {
		told[api.SubjectAuthList] = func(*nats.Msg) *nats.Msg { return Refusal(api.KindRoleNotFound) }
	}
	for subject, say := range told {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) { _ = m.RespondMsg(say(m)) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	return mustconnect.Client(t, url, client.Timeout(timing.Scale(0).Request()))
}
