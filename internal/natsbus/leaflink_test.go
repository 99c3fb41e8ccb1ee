package natsbus

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// The keys of a link leave out wildcards, other subjects, and what its user may not read.
func TestKeysOfALeafLink(t *testing.T) {
	_, b := bystander(t, true)
	var link atomic.Pointer[LeafLink]
	b.OnLeafLink(func() func(LeafLink) { return func(l LeafLink) { link.Store(&l) } })
	nc := far(t, b, "7", nil)
	for _, s := range []string{"kvwatch.db.a", "kvwatch.db.b.c", "kvwatch.db.*", "kvwatch.db.d.>", "kvwatch.db.secret.x", "kvwatch.other.x", "db.e"} {
		listen(t, nc, s, "", make(chan *nats.Msg, 1))
	}
	mustEventually(t, "an answer, which follows the subscriptions", func() bool {
		_, err := nc.Request("kv.get.x", nil, time.Second)
		return err == nil && link.Load().Subscribed("kvwatch.db.b.c")
	})
	keys := link.Load().Keys()
	slices.SortFunc(keys, bytes.Compare)
	if got := fmt.Sprintf("%s", keys); got != "[/db/a /db/b/c]" {
		t.Errorf("the keys are %s", got)
	}
}
