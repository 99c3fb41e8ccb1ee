package admincmd

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestUnknownRefusalsAreNotShownAsZero(t *testing.T) {
	resp := &kvpb.ClientsResponse{
		Users: []*kvpb.UserUsage{{Name: "app", Usage: &kvpb.Usage{Refusals: 7}}, {Name: "other", Usage: &kvpb.Usage{Refusals: 3}}},
		Connections: []*kvpb.ConnectionUsage{
			{Id: "n:1", User: "app", Usage: &kvpb.Usage{Requests: 9}},
			{Id: "n:2", User: "app"},
			{Id: "n:3", User: "other", Usage: &kvpb.Usage{Requests: 9, Refusals: 3}},
			{Id: "n:4", User: "other", Usage: &kvpb.Usage{Requests: 9}},
		},
	}
	var refusals []string
	for _, line := range clientLines(resp, 200) {
		if strings.HasPrefix(line, "n:") {
			refusals = append(refusals, strings.Fields(line)[2])
		}
	}
	must.DeepEqual(t, refusals, []string{"-", "0", "3", "0"})
}
