package cluster

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// answered sends a plain request until the answer is about the request itself: on a busy
// machine, the leader may change at any time.
func answered(t testing.TB, nc *nats.Conn, m *nats.Msg) *nats.Msg {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		answer, err := nc.RequestMsg(m, 20*time.Second)
		if err == nil {
			e := api.ParseError(answer.Header, answer.Data)
			if e == nil || !e.Kind.Retryable() {
				return answer
			}
			err = e
		}
		if time.Now().After(end) {
			t.Fatalf("%s: %v", m.Subject, err)
		}
	}
}

// statusOf waits for the status of a node that runs.
func statusOf(c *harness.Cluster, cl *client.Client, i int) *kvpb.StatusResponse {
	return c.AwaitStatus("the status of "+c.Nodes[i].Name, cl, i, func(*kvpb.StatusResponse) bool { return true })
}
