package sim

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// retain is an administrator who sets and removes retention rules for keys that are in use, and
// purges them, and a leader that sweeps.
func (w *world) retain() {
	if n := w.leader(); n != nil && n.whole() && n.machine.Published().RequireRetention() == nil {
		if c := w.retentionCommand(n); c != nil {
			n.arrive(func() { n.propose(c, &request{applied: func(mvcc.Result) {}, refuse: func() {}}) })
		}
	}
	if !w.ending {
		w.after(w.between(50, 600), w.retain)
	}
}

func (w *world) retentionCommand(leader *node) *command.Command {
	p, key := leader.machine.Published(), w.judge.someKey()
	switch {
	case w.chance(70) && p.SweepDue(leader.time.wall(w.now)):
		return &command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}}
	case key == nil || w.chance(75):
		return nil
	// A purge strips the remembered replies that contain the key. The clients of kvDir expect theirs
	// in full, and their transactions read from there to the last key.
	case w.chance(20) && string(key) < kvDir:
		return &command.Command{Op: &command.Command_Purge{Purge: &kvpb.PurgeRequest{Key: key}}}
	}
	r := &kvpb.RetainRequest{Prefix: key[:1+w.rng.IntN(min(len(key), 4))], Versions: w.rng.Int64N(6)}
	if r.Versions > 0 && w.chance(40) {
		r.ForMillis = 1 + w.rng.Int64N(5000)
	}
	return &command.Command{Op: &command.Command_Retain{Retain: r}}
}

// someKey returns a key that has been written, or nil.
func (j *judge) someKey() []byte {
	if len(j.events) == 0 {
		return nil
	}
	return j.events[len(j.events)-1-j.w.rng.IntN(min(len(j.events), 200))].Kv.Key
}

// retentionChanged records the commands of an entry after which fewer versions may be retained
// than the rules say.
func (j *judge) retentionChanged(e mvcc.Entry, a *mvcc.Applied) {
	for i, c := range e.Commands {
		if c.GetRetain() != nil {
			j.retainedAfter[string(c.GetRetain().Prefix)] = a.Results[0][i].Revision
		} else if c.GetPurge() != nil {
			j.purgedAt[string(c.GetPurge().Key)] = a.Results[0][i].Revision
		}
	}
}

// retained compares what a node has of a key's past with the events of all entries.
func (j *judge) retained(n *node) {
	p, key := n.machine.Published(), j.someKey()
	if key == nil {
		return
	}
	var all []*kvpb.Event // newest first
	for _, e := range slices.Backward(j.events) {
		if e.Kv.ModRevision <= p.Revision && bytes.Equal(e.Kv.Key, key) {
			all = append(all, e)
		}
	}
	page, err := p.Versions(&kvpb.VersionsRequest{Key: key, Limit: 50})
	n.must(err)
	for i, e := range page.Events {
		if e.Type == kvpb.Event_PUT && e.Purged && i < len(all) {
			j.hidden(n, e)
			e.Kv.Value = all[i].Kv.Value
		}
		if i >= len(all) || e.Type != all[i].Type || !proto.Equal(e.Kv, all[i].Kv) {
			j.w.fail("node %d has %v as version %d from the newest of the key %q", n.id, e, i, key)
		}
		j.w.report.Retained += one(e.Kv.ModRevision < p.Compacted && i > 0)
	}
	if len(page.Events) < len(all) && !page.More && j.mustRetain(p, all[len(page.Events)], len(page.Events)) {
		j.w.fail("node %d has lost revision %d of the key %q", n.id, all[len(page.Events)].Kv.ModRevision, key)
	}
	if len(all) > 0 {
		i := j.w.rng.IntN(min(len(all), 8))
		for i > 0 && all[i-1].Kv.ModRevision == all[i].Kv.ModRevision { // a read sees the last change of a revision
			i--
		}
		j.readsAt(n, all[i])
	}
}

// hidden checks that a node may list a put without its value: the key has been purged since, under the rules of version 11.
func (j *judge) hidden(n *node, put *kvpb.Event) {
	p := n.machine.Published()
	inBucket := slices.ContainsFunc(j.w.buckets, func(b *bucketClients) bool { return bytes.HasPrefix(put.Kv.Key, []byte(b.dir)) })
	if !capability.PurgeMarks.In(p.Roster) || len(put.Kv.Value) > 0 || !inBucket && put.Kv.ModRevision > j.purgedAt[string(put.Kv.Key)] {
		j.w.fail("node %d has hidden the value of %v, which nobody has purged", n.id, put)
	}
	j.w.report.Hidden++
}

// mustRetain reports whether an event that has so many newer ones must be readable.
func (j *judge) mustRetain(p *mvcc.Published, e *kvpb.Event, newer int) bool {
	list, _ := p.Retention(nil)
	revision := e.Kv.ModRevision
	// Rules keep deleted keys for a limited time, and a clock may have jumped beyond it.
	recent := p.Time-e.Kv.TimeNanos < api.DeletedKeyMillis*ms && revision > j.purgedAt[string(e.Kv.Key)]
	return revision > p.Compacted || recent && slices.ContainsFunc(list.Rules, func(r *kvpb.RetentionRule) bool {
		return !r.Bucket && bytes.HasPrefix(e.Kv.Key, r.Prefix) && r.ForMillis == 0 && int64(newer) < r.Versions && revision > j.retainedAfter[string(r.Prefix)]
	})
}

// readsAt checks that a read as of an event gives its state, unless it is refused.
func (j *judge) readsAt(n *node, e *kvpb.Event) {
	got, err := n.machine.Published().RangeAt(&kvpb.RangeAtRequest{Key: e.Kv.Key, Revision: e.Kv.ModRevision}, 0)
	if api.KindOf(err) == api.KindCompacted {
		return
	}
	n.must(err)
	if deleted := e.Type == kvpb.Event_DELETE; deleted != (len(got.Kvs) == 0) || !deleted && !proto.Equal(got.Kvs[0], e.Kv) {
		j.w.fail("node %d reads %v as of %v", n.id, got.Kvs, e)
	}
}
