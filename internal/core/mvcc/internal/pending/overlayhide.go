package pending

import (
	"sort"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/store"
)

// A large delete does not add a version to the overlay for each of its keys. It hides its range instead: every key in
// the range that was written before the delete then reads as deleted, whether it is in the store or in the overlay. A
// key that a later command puts is visible again.
//
// To tell whether a key is hidden, a read needs the last delete that covers the key. So each command that hides
// ranges has a map of disjoint parts, in which later deletes replace earlier ones. For example, command 1 hides [b,
// m), and command 2 hides [e, g):
//
//	the map of command 1:   [b, m) by 1
//	the map of command 2:   [b, e) by 1,   [e, g) by 2,   [g, m) by 1
//
// A read as of command 1 uses the first map, and a later read the second. A rollback of command 2 drops its map. The
// maps are copy-on-write trees, so they share most of their memory.

// hiddenRange is one delete of a range. It never changes after Hide has returned.
type hiddenRange struct {
	lower []byte   // the lower bound of the range
	ts    store.TS // the TS of the command that has deleted it
	keys  int64    // the number of live keys that it had
	// rank is the number of live keys below lower before the delete. Right after the delete, every key in the range has that
	// rank.
	rank rank
	// after has the lengths of Overlay.All and Overlay.hides right after the delete. The field rank accounts for all their
	// elements up to those lengths.
	after logSize
}

// hiddenByCommand describes all ranges that large deletes have hidden, as of one command. Overlay.deferred has one for each
// command that has hidden a range, in the order of their timestamps.
type hiddenByCommand struct {
	ts store.TS // the TS of the command
	// own is the union of the ranges that this command has hidden.
	own keyrange.Set
	// parts has the ranges that this command and all earlier commands have hidden, by their lower bounds. Invariant: the parts
	// are disjoint, and each belongs to the last delete that covers its keys.
	parts ordered.Map[string, hiddenPart]
}

// hiddenPart is a part of a hidden range that no later delete covers.
type hiddenPart struct {
	keyrange.Interval
	deletion *hiddenRange // the delete; its range contains the interval
}

// deletedVersion is what Overlay.Find returns for any hidden key. It is never changed.
var deletedVersion = &Version{Deleted: true, Rec: NoRecord}

// Hide deletes an interval for the command at ts. keys must be the number of live keys in it. Hide returns the parts
// of the interval that the same command had not hidden before, in key order.
func (o *Overlay) Hide(i keyrange.Interval, keys int, ts store.TS) []keyrange.Interval {
	deleted := &hiddenRange{lower: []byte(i.Lower), ts: ts, keys: int64(keys), rank: o.rank(i.Lower, ts)}
	o.hides = append(o.hides, deleted)
	o.ts = ts
	deleted.after = o.size()

	command := o.hiddenBy(ts)
	_, added := command.own.Split(i)
	command.own.Add(i)
	command.cover(hiddenPart{i, deleted})
	return added
}

// hiddenBy returns the element of o.deferred for the current command, whose timestamp is ts. The command's first call creates the
// element, with a copy of the ranges that earlier commands have hidden.
func (o *Overlay) hiddenBy(ts store.TS) *hiddenByCommand {
	var parts ordered.Map[string, hiddenPart]
	if len(o.deferred) == 0 {
		parts = ordered.NewMap[string, hiddenPart]()
	} else {
		last := o.deferred[len(o.deferred)-1]
		if last.ts == ts {
			return last
		}
		parts = ordered.CopyMap(last.parts)
	}
	command := &hiddenByCommand{ts: ts, parts: parts}
	o.deferred = append(o.deferred, command)
	return command
}

// cover adds a hidden interval to c.parts, and removes its keys from the intervals that it overlaps.
func (c *hiddenByCommand) cover(added hiddenPart) {
	// An existing interval that ends beyond the added one keeps its keys above the added one.
	crossing := c.partFrom(added.Upper)
	if crossing.Upper > added.Upper {
		c.parts.Set(added.Upper, hiddenPart{keyrange.Interval{Lower: added.Upper, Upper: crossing.Upper}, crossing.deletion})
	}
	// Remove the overlapping intervals from the last to the first. The first one keeps any keys below the added interval.
	for {
		old := c.partBelow(added.Upper)
		if old.Upper <= added.Lower {
			break
		}
		c.parts.Delete(old.Lower)
		if old.Lower < added.Lower {
			c.parts.Set(old.Lower, hiddenPart{keyrange.Interval{Lower: old.Lower, Upper: added.Lower}, old.deletion})
		}
	}
	c.parts.Set(added.Lower, added)
}

// partFrom returns the last part that begins at or before a key, or the zero part if there is none.
func (c *hiddenByCommand) partFrom(key string) (found hiddenPart) {
	c.parts.Descend(key, func(_ string, part hiddenPart) bool {
		found = part
		return false
	})
	return found
}

// partBelow returns the last part that begins before a key, or the zero part if there is none.
func (c *hiddenByCommand) partBelow(key string) (found hiddenPart) {
	c.parts.Descend(key, func(lower string, part hiddenPart) bool {
		if lower == key {
			return true
		}
		found = part
		return false
	})
	return found
}

// hidden reports whether a large delete hides a key from a read at ts, and if so returns the hidden interval. written is the
// timestamp of the key's version in the overlay, or 0 for a key in the store. A delete hides only the versions that were written
// before it.
func (o *Overlay) hidden(key []byte, written, ts store.TS) (hiddenPart, bool) {
	visible := sort.Search(len(o.deferred), func(i int) bool { return o.deferred[i].ts > ts })
	if visible == 0 {
		return hiddenPart{}, false
	}
	o.visits++
	part := o.deferred[visible-1].partFrom(string(key))
	return part, part.Contains(key) && written < part.deletion.ts
}
