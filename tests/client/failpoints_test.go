//go:build failpoints

package client

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/pipeline"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/libs/shared/failpoint"
)

// The holder handles the deletion of its key before the answer to its release.
func TestUnlockDoesNotTakeItsDeletionForALoss(t *testing.T) {
	q := newQueues(t)
	watching := q.f.b.serve(api.SubjectHistory, func(int, *nats.Msg) *nats.Msg { return nil })
	s := q.session()
	m := client.NewMutex(s, name)
	mustLock(t, m)
	waittest.Until(t, "the watch of the key", func() bool { return len(watching.all()) > 0 })

	deletion, handled := failpoint.Hold(t, failpoint.LockWatchReturned), failpoint.Hold(t, failpoint.LockGuardEnded)
	answer := failpoint.Hold(t, failpoint.LockReleased)
	// Unlock cancels the watch, which then delivers an event only by chance. So the event is sent ahead.
	q.f.expire(m.Key())
	waittest.Until(t, "the deletion", deletion.Reached)
	ctx, unlocked := deadline(t), make(chan error, 1)
	go func() { unlocked <- m.Unlock(ctx) }()
	waittest.Until(t, "the answer", answer.Reached)
	deletion.Release()
	waittest.Until(t, "the deletion to be handled", handled.Reached)
	handled.Release()
	answer.Release()
	must.OK(t, <-unlocked)
	must.OK(t, s.Close(ctx))
}

// A watch notices a second gap while the answer about the first is on its way. Nothing is published afterwards.
func TestGapDuringACatchUp(t *testing.T) {
	f := newFan(t)
	c := f.b.client()
	w := must.In(t).Get(c.Watch(deadline(t), client.Prefix("/db/")))
	defer w.Close()
	answer := failpoint.Hold(t, failpoint.CatchUpAnswered)
	f.commit(true, "/db/a")
	f.commit(false, "/db/b")
	waittest.Until(t, "the answer", answer.Reached)

	// Both watches share a subscription, so the first has been given what the witness has finished.
	witness := must.In(t).Get(c.Watch(deadline(t), client.Prefix("/db/")))
	defer witness.Close()
	f.commit(true, "/db/c")
	f.commit(false, "/db/d")
	expect(t, witness, "4 /db/c", "5 /db/d")
	answer.Release()
	expect(t, w, "2 /db/a", "3 /db/b", "4 /db/c", "5 /db/d")
}

// The former leader interrupts the wait, the client's node sends the request to the next one, and the contender keeps its place.
func TestLeaderStepsDownWithAWaitingRequest(t *testing.T) {
	for order, point := range map[string]failpoint.Point{"before the wait": failpoint.BeforeLockWait, "during the wait": failpoint.AfterLockWait} {
		t.Run(order, func(t *testing.T) {
			store, ctx := kvorumtest.Start(t, kvorumtest.Nodes(3)), deadline(t)
			c := store.Client()
			session := func() *client.Session {
				s := must.In(t).Get(c.NewSession(ctx, client.SessionTTL(patience)))
				t.Cleanup(func() { s.Close(ctx) })
				return s
			}
			holder, contender := client.NewMutex(session(), name), session()
			if _, ok, err := holder.TryLock(ctx); !ok {
				t.Fatalf("the lock is not free: %v", err)
			}
			replies := must.In(t).Get(c.Conn().SubscribeSync(nats.NewInbox()))
			request := &nats.Msg{
				Subject: api.SubjectCampaign, Reply: replies.Subject,
				Header: headers(api.HeaderContentType, api.ContentProtobuf, api.HeaderMsgID, "contender"),
				Data:   must.In(t).Get(proto.Marshal(&kvpb.LockRequest{Name: []byte(name), Lease: contender.Lease(), WaitMillis: api.MaxWaitMillis})),
			}
			held, leader := failpoint.Hold(t, point), store.Leader()
			must.OK(t, c.Conn().PublishMsg(request))
			waittest.Until(t, "the request", func() bool {
				if refusals, _, _ := replies.Pending(); refusals > 0 && !held.Reached() { // during an election
					must.In(t).Get(replies.NextMsgWithContext(ctx))
					leader = store.Leader()
					must.OK(t, c.Conn().PublishMsg(request))
				}
				return held.Reached()
			})
			successor := fmt.Sprint("node-", (leader+1)%3)
			must.OK(t, c.MoveLeader(ctx, successor))
			failed := failpoint.Hold(t, failpoint.LockWaitFailed) // the end of the wait would lead to the same reply
			held.Release()
			waittest.Until(t, "the wait to be interrupted", failed.Reached)
			failed.Release()

			place := must.In(t).Get(c.Get(ctx, client.NewMutex(contender, name).Key())).CreateRevision
			must.OK(t, holder.Unlock(ctx))
			reply := must.In(t).Get(replies.NextMsgWithContext(ctx))
			var got kvpb.LockResponse
			if proto.Unmarshal(reply.Data, &got) != nil || !got.Held || got.Fence != place {
				t.Errorf("the place was %d, and the reply is %v %q", place, reply.Header, reply.Data)
			}
		})
	}
}

// A node admits clients while it replays its log. Their writes must all take one way to the leader, also when the replay ends.
func TestOrderOfWritesAtAStartingNode(t *testing.T) {
	const burst = 24
	store, ctx := kvorumtest.Start(t, kvorumtest.Nodes(3)), deadline(t)
	follower := (store.Leader() + 1) % 3
	store.Stop(follower)
	var restarting sync.WaitGroup
	defer restarting.Wait()
	replay := failpoint.Hold(t, failpoint.EndOfReplay)
	defer replay.Release()
	nc := must.In(t).Get(nats.Connect(store.NodeURL(follower), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1),
		nats.ReconnectWait(10*time.Millisecond), nats.IgnoreDiscoveredServers()))
	defer nc.Close()
	restarting.Go(func() { store.Restart(follower) })
	waittest.Until(t, "the starting node", func() bool { return replay.Reached() && nc.IsConnected() })

	writer := pipeline.Client{Send: pipeline.Native(nc, "ordered."), Ordered: true, Rand: rand.New(rand.NewPCG(1, 0))}
	writeMore := func() {
		for want := writer.Acknowledged + 20*burst; writer.Acknowledged < want; {
			must.OK(t, errors.Join(writer.Burst(ctx, burst), ctx.Err()))
		}
	}
	writeMore()
	revision := must.In(t).Get(store.Client().Put(ctx, "/a", []byte("new"))).Revision
	reply := must.In(t).Get(nc.RequestWithContext(ctx, api.SubjectGet+"a", nil))
	if string(reply.Data) != "new" {
		t.Fatalf("a read after revision %d returns %q, with the headers %v", revision, reply.Data, reply.Header)
	}
	replay.Release()
	writeMore()
}
