package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestTimeLeftOfKeys(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	ctx, cl := bounded(t), c.Client()
	lease := must.In(t).Get(cl.GrantLease(ctx, time.Hour)).ID
	must.In(t).Get(cl.Put(ctx, "/leased", nil, client.WithLease(lease)))
	must.In(t).Get(cl.Put(ctx, "/own", nil, client.WithTTL(time.Hour)))
	for key, id := range map[string]int64{"/leased": lease, "/own": 0} {
		c.Until("less time for "+key, func(context.Context) bool {
			l := must.In(t).Get(cl.TimeLeft(ctx, key))
			if l.ID != id || l.TTL != time.Hour || l.Left <= 0 {
				t.Fatalf("%s: %+v", key, l)
			}
			return l.Left < l.TTL
		})
		must.In(t).Get(cl.Put(ctx, key, nil))
		if l := must.In(t).Get(cl.TimeLeft(ctx, key)); l.ID != 0 || l.TTL != 0 || l.Left != 0 {
			t.Errorf("%s is permanent, but has %+v", key, l)
		}
	}
	for want, ask := range map[api.Kind]*kvpb.LeaseInfoRequest{
		api.KindNotFound:   {Key: []byte("/missing")},
		api.KindBadRequest: {Key: []byte("/own"), Id: lease, Keys: true},
		api.KindTooLarge:   {Ids: make([]int64, api.MaxKeepAliveIDs+1)},
	} {
		if err := cl.Call(ctx, api.SubjectLeaseInfo, ask, new(kvpb.LeaseInfoResponse)); api.KindOf(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
