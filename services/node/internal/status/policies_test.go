package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestBounds(t *testing.T) {
	for padding, fit := range map[int]int{0: policyProgramsMax, policyBytesMax / 10: 9} {
		r, now := &Policies{announced: map[string]policyAnnouncement{}}, time.Now()
		gateway := func(i int) *kvpb.Policy {
			return &kvpb.Policy{Kind: policy.Gateway, Name: fmt.Sprint(i, strings.Repeat("x", padding))}
		}
		for i := range fit + 1 {
			if added := r.add(gateway(i), now); added != (i < fit) {
				t.Fatalf("gateway %d of %d that fit: added is %v", i+1, fit, added)
			}
		}
		node := &kvpb.Policy{Kind: policy.Node, Name: "n"}
		if !r.add(gateway(0), now) || !r.add(node, now) || !r.add(gateway(fit), now.Add(2*policy.Lifetime)) {
			t.Error("no room for a known gateway, for a node, or after the others have expired")
		}
		if err := r.Relay(node); api.KindOf(err) != api.KindBadRequest {
			t.Errorf("a gateway reports as a node: %v", err)
		}
	}
}
