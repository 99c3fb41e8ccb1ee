package sites

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/micro"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
)

// A follower without its peer links gets no entries, so its gateway can have an event only from the leader.
func TestGatewayOfALaggingNodeFollowsTheLeader(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip("needs iptables")
	}
	if !isolated(t) {
		return
	}
	s := startSites(t, "--etcd-listen", "0.0.0.0:2379")
	for _, n := range s.voters {
		s.awaitReady(n)
	}
	ctx := waittest.Context(t)
	leader := must.In(t).Get(s.connect(s.voters...).Status(ctx)).Leader
	i := slices.IndexFunc(s.voters, func(n *node) bool { return n.Name != leader })
	lagging, others := s.voters[i], slices.Delete(slices.Clone(s.voters), i, i+1)
	writer := s.connect(others...)
	next := watchJSON(t, lagging.host.Address+":2379", "/k")
	putAndReceive := func(when string) {
		for range 3 {
			revision := must.In(t).Get(writer.Put(ctx, "/k", nil)).Revision
			if got := next(); len(got) != 1 || got[0].Kv.ModRevision != revision {
				t.Fatalf("%s: got %v, want the event of revision %d", when, got, revision)
			}
		}
	}
	putAndReceive("before the cut")
	for _, n := range others {
		must.OK(t, s.net.Drop(lagging.host, n.host.Address, "7000"))
	}
	before := pollsAt(t, writer, leader)
	putAndReceive("during the cut")
	if pollsAt(t, writer, leader) == before {
		t.Error("the gateway has not polled the leader")
	}
	must.OK(t, s.net.Heal())
	putAndReceive("after the cut")
}

// pollsAt returns how many polls for the leader's events a node has answered.
func pollsAt(t *testing.T, c *client.Client, node string) int {
	var stats micro.Stats
	reply := must.In(t).Get(c.Conn().Request("$SRV.STATS.kvorum-node."+node, nil, waittest.Timeout))
	must.OK(t, json.Unmarshal(reply.Data, &stats))
	for _, e := range stats.Endpoints {
		if e.Name == "feed-leader" {
			return e.NumRequests - e.NumErrors
		}
	}
	return 0
}

type etcdEvent struct {
	Kv struct {
		ModRevision int64 `json:"mod_revision,string"`
	}
}

// watchJSON creates a watch through etcd's JSON API. next returns the events of its next response.
func watchJSON(t *testing.T, address, key string) (next func() []etcdEvent) {
	body := `{"create_request":{"key":"` + base64.StdEncoding.EncodeToString([]byte(key)) + `"}}`
	direct := http.Client{Transport: &http.Transport{}, Timeout: waittest.Timeout}
	var responses *json.Decoder
	waittest.Until(t, "the gateway", func() bool {
		resp, err := direct.Post("http://"+address+"/v3/watch", "application/json", strings.NewReader(body))
		if err == nil {
			t.Cleanup(func() { resp.Body.Close() })
			responses = json.NewDecoder(resp.Body)
		}
		return err == nil
	})
	next = func() []etcdEvent {
		var r struct{ Result struct{ Events []etcdEvent } }
		must.OK(t, responses.Decode(&r))
		return r.Result.Events
	}
	next() // the watch is created
	return next
}
