package cli

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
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
