package admincmd

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func TestErrorOfAMissingNode(t *testing.T) {
	const cause = "nothing answers kv.admin.status.nope"
	for err, missing := range map[error]bool{
		api.Errorf(api.KindUnavailable, cause): true,
		api.Errorf(api.KindTimeout, "no answer to kv.admin.status.nope (last known cause: unavailable: %s)", cause): true,
		api.Errorf(api.KindTimeout, "no answer to kv.admin.status.nope"):                                            false,
		api.Errorf(api.KindUnavailable, "not connected to a NATS server"):                                           false,
	} {
		got := noAnswer("nope", err)
		if strings.Contains(got.Error(), `no response from a node named "nope"`) != missing {
			t.Errorf("%v is reported as: %v", err, got)
		}
	}
}

func TestElectionTimeoutWarning(t *testing.T) {
	all := []client.NodeStatus{
		{Status: &kvpb.StatusResponse{Node: "d", ElectionTimeoutMillis: 1000}},
		{Status: &kvpb.StatusResponse{Node: "a", ElectionTimeoutMillis: 1000}},
		{Status: &kvpb.StatusResponse{Node: "b", ElectionTimeoutMillis: 5000}},
		{Status: &kvpb.StatusResponse{Node: "c", State: api.StateDamaged}},
		{Err: api.Errorf(api.KindTimeout, "no answer")},
	}
	if got := electionTimeoutWarning(all); !strings.Contains(got, "d has 1s, a has 1s, b has 5s.") {
		t.Errorf("different values: %q", got)
	}
	if got := electionTimeoutWarning(all[:2]) + electionTimeoutWarning(all[2:]); got != "" {
		t.Errorf("equal values: %q", got)
	}
}
