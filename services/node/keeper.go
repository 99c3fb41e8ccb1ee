package node

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/badgerstore"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/wire"
)

// logShare is which part of a disk the log takes at most that every node keeps.
const logShare = 32

// keeper does what a node needs in the background: it makes the state durable,
// forgets the log behind it, lets old versions go and compacts by the retention.
type keeper struct {
	node  *Node
	due   chan struct{} // checkpointBytes were applied
	bytes int           // applied since the last checkpoint; the applier's
	// samples are the revisions of the past, oldest first, for a retention by age.
	samples []sample

	mu      sync.Mutex
	waiting []func() // for the next checkpoint that begins
}

type sample struct {
	at       time.Time
	revision int64
}

// wrote counts what the applier has written.
func (k *keeper) wrote(bytes int) {
	if k.bytes += bytes; k.bytes >= checkpointBytes {
		k.bytes = 0
		select {
		case k.due <- struct{}{}:
		default:
		}
	}
}

// onceFree calls reply when a checkpoint that began after the call has let go of what
// compactions forgot.
func (k *keeper) onceFree(r *request, reply func()) {
	k.mu.Lock()
	k.waiting = append(k.waiting, reply)
	k.mu.Unlock()
	select {
	case k.due <- struct{}{}:
	default:
	}
	time.AfterFunc(time.Duration(r.deadline-k.node.clock()), func() { // nothing if it is answered
		r.fail(api.Errorf(api.KindTimeout, "the space is not free yet: repeat the request to wait on. A compaction has taken effect: repeat it with the same %s", api.HeaderMsgID))
	})
}

// run works until ctx ends or the disk fails.
func (k *keeper) run(ctx context.Context) {
	ticker := time.NewTicker(checkpointEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.due:
		case <-ticker.C:
			k.compact()
		}
		k.mu.Lock()
		waiting := k.waiting
		k.waiting = nil
		k.mu.Unlock()
		released := sync.OnceFunc(func() {
			for _, reply := range waiting {
				reply()
			}
		})
		if err := k.checkpoint(ctx, released); err != nil {
			k.node.fail(err)
			return
		}
		released()
	}
}

// checkpoint makes the state durable as it is now, records that, and only then
// lets go of what the record makes unnecessary. It calls released before it trims the
// history, which takes long after a compaction of many revisions.
func (k *keeper) checkpoint(ctx context.Context, released func()) error {
	n := k.node
	c := member.NewCheckpoint(n.published(), n.store)
	if err := n.remember(); err != nil {
		return err
	}
	if c.Needed() {
		more, err := c.Sync()
		if err != nil || !more {
			return err
		}
		recorded := make(chan struct{})
		n.box.do(func(on *consensus) {
			n.appender.put(c.Record(on.member, func() { close(recorded) }))
		})
		select {
		case <-recorded:
		case <-ctx.Done():
			return nil
		}
	}
	c.Release()
	released()
	if n.lowSpace.Load() || n.quota.over.Load() {
		n.reclaimer.makeRoom(n.clock())
	}
	for more := true; more; {
		var err error
		if !n.applier.do(ctx, func() { more, err = c.Trim(n.machine()) }) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	keep := n.retention()
	n.box.do(func(on *consensus) {
		if it := c.Truncate(on.member, keep); it != nil {
			n.appender.put(*it)
		}
	})
	return nil
}

// retention is how much log is kept. A follower that is away gets a snapshot rather than
// the last of the disk, and so does one that lags by more than a snapshot takes.
func (n *Node) retention() replica.Retention {
	keep := replica.Retention{Entries: keepEntries, EntryBytes: min(keepEntryBytes, n.cfg.LogRetainBytes), Bytes: n.cfg.LogRetainBytes}
	if size, err := badgerstore.DiskBytes(n.cfg.DataDir); err == nil {
		keep.EntryBytes = min(keep.EntryBytes, size/logShare)
	}
	keep.LagBytes = max(keepEntryBytes, keep.Bytes+n.store.State().Bytes())
	if n.lowSpace.Load() {
		keep.Bytes, keep.LagBytes = keep.EntryBytes, keepEntryBytes
	}
	return keep
}

// compact proposes a compaction where this node leads and the retention allows.
func (k *keeper) compact() {
	n := k.node
	p, keep := n.published(), n.cfg.Retention
	var target int64
	switch {
	case keep.Revisions > 0:
		// In steps, so that a busy cluster does not compact all the time.
		if target = p.Revision - keep.Revisions; target < p.Compacted+max(keep.Revisions/10, 1) {
			return
		}
	case keep.Age > 0:
		target = k.aged(p.Revision, keep.Age)
	}
	if target <= p.Compacted || !n.consensus.role.Load().Serving {
		return
	}
	ask := &kvpb.CompactRequest{Revision: target}
	entry, err := command.Encode(&command.Command{Op: &command.Command_Compact{Compact: ask}}, "", auth.System)
	if err != nil {
		n.fail(err)
		return
	}
	r := n.internalRequest("auto-compaction")
	r.parsed = &wire.Request{Principal: auth.System, Ask: ask, Entry: entry}
	n.write(r)
}

// aged samples the revision and returns the newest one that is older than age.
// Every node samples, so that a new leader knows the past as well.
func (k *keeper) aged(revision int64, age time.Duration) int64 {
	now := time.Now()
	if s := k.samples; len(s) == 0 || now.Sub(s[len(s)-1].at) >= age/100 {
		k.samples = append(s, sample{now, revision})
	}
	var target int64
	for len(k.samples) > 0 && now.Sub(k.samples[0].at) >= age {
		target = k.samples[0].revision
		k.samples = k.samples[1:]
	}
	return target
}
