package backend

import (
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// The node applies the writes of each sender in order, and those of different senders in any. The bucket 2 gets no plain
// writes, and the connection 3 writes only to it.
func TestPlainWritesKeepTheirOrderWithOthers(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) { checkOrderOfPlainWrites(t, seed) })
	}
}

func checkOrderOfPlainWrites(t *testing.T, seed uint64) {
	r, submitted := rand.New(rand.NewPCG(seed, 1)), 0
	var mu sync.Mutex // two streams may advance at once
	atNode, applied := map[string][]func(){}, map[int]bool{}
	var writes []Request
	b := start(func(m *nats.Msg, done func(*nats.Msg)) {
		mu.Lock()
		defer mu.Unlock()
		sender := m.Header.Get(api.HeaderSender)
		var w kvpb.BucketWriteRequest
		must.OK(t, proto.Unmarshal(m.Data, &w))
		n := must.In(t).Get(strconv.Atoi(string(w.Value)))
		submitted++
		atNode[sender] = append(atNode[sender], func() {
			for i, earlier := range writes[:n] {
				eitherPlain := earlier.Reply == "" || writes[n].Reply == ""
				if !applied[i] && (earlier.Reply == writes[n].Reply || (eitherPlain && earlier.Bucket == writes[n].Bucket)) {
					t.Fatalf("seed %d: %+v is applied before %+v", seed, writes[n], earlier)
				}
			}
			applied[n] = true
			done(&nats.Msg{})
		})
	})
	replies := []string{"", "_INBOX.1.x", "_INBOX.2.x", "_INBOX.3.x"}
	for steps := 0; len(applied) < 100; steps++ {
		connection := r.IntN(4)
		reply := replies[connection]
		switch queue := atNode[fair.Inbox(reply)]; {
		case steps > 10_000:
			t.Fatalf("seed %d: only %d writes end", seed, len(applied))
		case r.IntN(3) == 0 && len(writes) < 100:
			bucket := []int{r.IntN(2), r.IntN(3), r.IntN(3), 2}[connection]
			w := Request{Reply: reply, Sender: fair.Named(reply), Subject: api.SubjectBucketWrite, Bucket: strconv.Itoa(bucket), Write: true}
			writes = append(writes, w)
			before := submitted
			b.Go(w, &kvpb.BucketWriteRequest{Value: []byte(strconv.Itoa(len(writes) - 1))}, func(*nats.Msg, error) {})
			if connection == 3 && submitted == before {
				t.Fatalf("seed %d: a write to another bucket waits", seed)
			}
		case len(queue) > 0:
			atNode[fair.Inbox(reply)] = queue[1:]
			queue[0]()
			synctest.Wait()
		}
	}
	if left := len(b.streams) + len(b.plain) + len(b.joined) + int(b.bytes.Used()); left > 0 {
		t.Fatalf("seed %d: %v, %v and %v are left", seed, b.streams, b.plain, b.joined)
	}
}
