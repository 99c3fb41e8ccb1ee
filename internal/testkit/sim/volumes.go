package sim

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// discardedRevisions is more than a healed cluster writes.
const discardedRevisions = 5000

// restoreVolumes restores all nodes of a healed cluster from snapshots while the fan-outs run, in some runs. No watcher or
// subscriber may then get a discarded event, or miss a new one.
//
// The nodes keep their disks. Instead, each fan-out gets events that the nodes do not have, which is the same to it.
func (w *world) restoreVolumes() {
	b := w.watching
	if b == nil || w.o.Members != 0 || !w.chance(30) {
		return
	}
	w.tell("all volumes are restored")
	for running := true; running; { // an earlier fault may have planned a restart
		for _, n := range w.nodes {
			n.crash(false)
		}
		w.run(5000 * ms)
		running = slices.ContainsFunc(w.nodes, func(n *node) bool { return n.up })
	}
	b.restored = true
	revision := b.top() + discardedRevisions
	discarded := &kvpb.Event{Kv: &kvpb.KeyValue{Key: []byte(watchedKeys[0]), Value: []byte("discarded"), ModRevision: revision}, Last: true}
	for _, f := range b.fanouts {
		if p := f.streamer; p.log != nil {
			f.feed.Restart(api.End(revision))
			f.again() // a poll in progress has the earlier position
			p.log.Add(&kvpb.FeedResponse{Events: []*kvpb.Event{discarded}, Through: position.Wire(api.End(revision))})
			p.changed()
		}
	}
	w.heal()
	w.mustServe()
	w.mustFinish("no write was acknowledged", func(done func()) {
		put := &kvpb.PutRequest{Key: []byte(watchedKeys[0]), Value: []byte{}}
		w.newClient().write(&command.Command{Op: &command.Command_Put{Put: put}}, func(mvcc.Result, int64) { done() })
	})
	w.until(endMillis, w.unfinished)
}
