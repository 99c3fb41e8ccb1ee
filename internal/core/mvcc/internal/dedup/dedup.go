package dedup

import (
	"errors"
	"fmt"
	"hash/maphash"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/requesthash"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// Window holds the remembered message ids, each in a slot together with its command's reply. Ids are numbered in the order of
// their commands. The slots of one log entry are stored together, in that order, in rows called records. A record is deleted when
// its last id is evicted.
//
// Memory holds only a hash of each id. A lookup finds candidates by their hash, and compares the id itself with the stored slot.
type Window struct {
	limits Limits
	seed   maphash.Seed
	ring   []dedupEntry // the entry of id number n is at index n mod len(ring)
	tail   uint64       // the number of the oldest id
	head   uint64       // the number of the next id
	bytes  int          // the size of all remembered ids and replies, as the sum of slot.counted
	open   openSlots    // the record that the current log entry fills
	// fresh has the encoded slots of the records that the store does not have yet, by the number of each record's first slot.
	fresh   map[uint64][]byte
	bodyBuf []byte
	index   replyIndex
}

// dedupEntry is an element of Window.ring. The ring is both a circular buffer of message ids and a chained hash table. The field
// newest belongs to the hash bucket at this index, and the other fields belong to the id that is stored at this index.
//
// Ids whose hashes are equal modulo the ring's length form a chain from the newest to the oldest. A chain ends at the first id
// that has been evicted.
type dedupEntry struct {
	newest uint64 // 1 + the number of the newest id in this bucket's chain
	older  uint64 // 1 + the number of the next older id in this id's chain
	hash   uint64
	size   uint32 // the bytes that the id and its reply count for in the window's size
	place  uint16 // the number of slots before this id's slot in its record
	values bool   // the remembered reply may contain values of keys
}

// openSlots is the record that collects the slots of the log entry that is being applied.
type openSlots struct {
	data  []byte
	first uint64
	count int
	ts    store.TS // the TS of the last slot's command
}

func (d *Window) len() int { return int(d.head - d.tail) }

func (d *Window) at(number uint64) *dedupEntry { return &d.ring[number%uint64(len(d.ring))] }

// Hash returns the hash by which a message id is found. It differs between processes.
func (d *Window) Hash(msgID string) uint64 { return maphash.String(d.seed, msgID) }

// MatchesAnonymous reports whether the anonymous principal matches any other when a message id is looked up. That is needed
// because authentication may be enabled or disabled between two attempts of a write. Below capability.AnonymousRepeats, it holds
// only while users exist.
func MatchesAnonymous(users *auth.State, r *command.Roster) bool {
	return len(users.Users) > 0 || capability.AnonymousRepeats.In(r)
}

// fromSame reports whether a command can be a retry of an earlier command, judging by their principals, now and before.
func fromSame(before, now string, matchAnonymous bool) bool {
	return before == now || (matchAnonymous && (before == auth.Anonymous || now == auth.Anonymous))
}

// Open reads the remembered message ids with the numbers in [tail, head) from a view of the state.
func Open(view store.View, tail, head uint64, l Limits) (*Window, error) {
	d := &Window{limits: l, seed: maphash.MakeSeed(), tail: tail, head: tail, fresh: map[uint64][]byte{}}
	if n := head - tail; n > uint64(l.idsMax()) {
		return nil, fmt.Errorf("%w: meta record with %d remembered ids, more than %d", store.ErrCorrupt, n, l.idsMax())
	} else if n == 0 {
		return d, nil
	}
	// The record that contains the oldest id begins at most store.MaxCommands-1 numbers earlier.
	lower := d.tail - min(d.tail, store.MaxCommands-1)
	it := view.Scan(stored.AppendSlotKey(nil, lower), stored.AppendSlotKey(nil, head), false)
	defer it.Close()
	for it.Next() {
		b := it.Value()
		if err := it.Err(); err != nil {
			return nil, err
		}
		if err := d.load(it.Key(), b); err != nil {
			return nil, err
		}
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	if d.head != head {
		return nil, fmt.Errorf("%w: dedup slots end at number %d, not %d", store.ErrCorrupt, d.head, head)
	}
	return d, nil
}

// load adds the slots of a stored record to the window, except those that have been evicted.
func (d *Window) load(recordKey, b []byte) error {
	first, err := stored.DecodeSlotKey(recordKey)
	if err != nil {
		return err
	}
	slots, err := decodeSlotRecord(recordKey, b)
	for place := uint64(0); err == nil && len(slots) > 0; place++ {
		var s slot
		if s, slots, err = cutSlot(slots); err != nil || first+place < d.tail {
			continue
		}
		if first+place != d.head {
			return fmt.Errorf("%w: found dedup slot %d, expected %d", store.ErrCorrupt, first+place, d.head)
		}
		d.add(d.Hash(s.msgID), uint32(s.counted()), uint32(place))
		d.at(d.head - 1).values = s.mayHaveValues()
	}
	return err
}

func (d *Window) add(hash uint64, size, place uint32) {
	if d.len() == len(d.ring) {
		d.resize(min(max(64, 2*len(d.ring)), d.limits.idsMax()))
	}
	d.link(hash, size, place)
	d.bytes += int(size)
}

// resize moves the ids into a ring of n entries.
func (d *Window) resize(n int) {
	was := *d
	d.ring = make([]dedupEntry, n)
	for d.head = d.tail; d.head < was.head; {
		e := was.at(d.head)
		d.link(e.hash, e.size, uint32(e.place))
		d.at(d.head - 1).values = e.values
	}
}

func (d *Window) link(hash uint64, size, place uint32) {
	e, list := d.at(d.head), d.at(hash)
	e.older, e.hash, e.size, e.place = list.newest, hash, size, uint16(place)
	d.head++
	list.newest = d.head
}

// Writer adds and evicts remembered message ids on behalf of one batch of log entries.
type Writer struct {
	*Window
	out    *pending.Output
	src    *pending.Source // has the TS of the current command
	digest *pending.Digest
}

// NewWriter returns a writer that adds the window's rows to a batch, and its effects to a digest.
func (d *Window) NewWriter(b *pending.Batch, sum *pending.Digest) Writer {
	return Writer{Window: d, out: &b.Output, src: &b.Src, digest: sum}
}

// EndBatch must be called once the batch has been written to the store. It drops the batch's records from memory.
func (d *Window) EndBatch() { clear(d.fresh) }

// evict forgets the oldest id, and deletes its record if that was the record's last id.
func (d *Writer) evict() {
	oldest := d.at(d.tail)
	if d.at(d.tail+1).place == 0 {
		first := d.tail - uint64(oldest.place)
		d.out.Muts = append(d.out.Muts, stored.Deletion(stored.AppendSlotKey(d.out.Arena.Alloc(stored.SlotKeyBytes), first), d.src.TS))
	}
	d.bytes, d.tail = d.bytes-int(oldest.size), d.tail+1
}

// Recall returns the remembered reply to a command's message id, if there is one. If the id was used for a different request, the
// reply is an error.
func (d *Window) Recall(view store.View, hash uint64, c *command.Command, matchAnonymous bool) (res Reply, found bool, err error) {
	s, found, err := d.find(view, hash, c, matchAnonymous)
	if !found {
		return Reply{}, false, err
	}
	if !requesthash.Matches(s.hash, c) {
		e := api.Errorf(api.KindBadRequest, "the message id %q was used for another request: use a new one for each request", c.MsgId)
		return Reply{Err: e}, true, nil
	}
	res, err = s.result(c)
	return res, err == nil, err
}

// find reads the slot with the remembered reply to a command's message id, if that id is still remembered.
func (d *Window) find(view store.View, hash uint64, c *command.Command, matchAnonymous bool) (s slot, found bool, err error) {
	if len(d.ring) == 0 {
		return slot{}, false, nil
	}
	for next := d.at(hash).newest; next > d.tail; next = d.at(next - 1).older {
		if d.at(next-1).hash != hash {
			continue
		}
		if s, err = d.slot(view, next-1); err != nil || (s.msgID == c.MsgId && fromSame(s.principal, c.Principal, matchAnonymous)) {
			return s, err == nil, err
		}
	}
	return slot{}, false, nil
}

// slot reads the slot of the remembered message id with the given sequence number.
func (d *Window) slot(view store.View, number uint64) (s slot, err error) {
	place := uint64(d.at(number).place)
	slots, err := d.record(view, number-place)
	if err != nil {
		return slot{}, err
	}
	for range place + 1 {
		if s, slots, err = cutSlot(slots); err != nil {
			return slot{}, err
		}
	}
	s.number = number
	return s, nil
}

// record returns the encoded slots of the record whose first slot has the number first.
func (d *Window) record(view store.View, first uint64) ([]byte, error) {
	if d.open.count > 0 && d.open.first == first {
		return d.open.data, nil
	}
	if slots, fresh := d.fresh[first]; fresh {
		return slots, nil
	}
	recordKey := stored.AppendSlotKey(nil, first)
	b, err := view.Get(recordKey)
	if errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("%w: dedup record %x is missing", store.ErrCorrupt, recordKey)
	} else if err != nil {
		return nil, err
	}
	return decodeSlotRecord(recordKey, b)
}

// Remember stores a command's result under its message id. Below cluster version 6, it also evicts the oldest ids if the window
// is full.
func (d *Writer) Remember(hash uint64, c *command.Command, res *Reply, r *command.Roster) error {
	s := slot{number: d.head, principal: c.Principal, msgID: c.MsgId, hash: c.RequestHash}
	if err := s.setResult(c, res, briefSlots(r), d.limits.ResultBytes, d.bodyBuf[:0]); err != nil {
		return err
	}
	d.bodyBuf = s.body
	o := &d.open
	if len(o.data)+s.counted() > stored.RecordBytes || o.count == store.MaxCommands { // Open relies on this limit of slots per record
		d.CloseSlots(r)
	}
	if o.count == 0 {
		o.first = s.number
	}
	evicts := !d.limits.retainsIDs(r)
	if evicts && d.len() == d.limits.IDs {
		d.evict()
	}
	d.add(hash, uint32(s.counted()), uint32(o.count))
	d.at(s.number).values = s.mayHaveValues()
	o.data, o.count, o.ts = appendSlot(o.data, &s), o.count+1, d.src.TS
	for evicts && d.bytes > d.limits.Bytes && d.len() > 1 {
		d.evict()
	}
	digestRemembered(d.digest, &s, d.tail)
	return nil
}

// CloseSlots adds the row with the replies that Remember has collected for the current log entry to the batch, if there are any.
func (d *Writer) CloseSlots(r *command.Roster) {
	o := &d.open
	if o.count == 0 {
		return
	}
	key := stored.AppendSlotKey(d.out.Arena.Alloc(stored.SlotKeyBytes), o.first)
	format := byte(slotFormat)
	if briefSlots(r) {
		format = slotFormatBrief
	}
	value := appendSlotRecord(d.out.Arena.Alloc(slotHeaderBytes+len(o.data)), key, format, o.data)
	d.out.Muts = append(d.out.Muts, store.Mutation{Key: key, Value: value, TS: o.ts})
	d.fresh[o.first] = value[slotHeaderBytes:]
	o.data, o.count = o.data[:0], 0
}

func digestRemembered(d *pending.Digest, s *slot, oldest uint64) {
	d.Tag('I')
	d.Words(s.number, oldest, uint64(s.revision))
	d.Tag(byte(s.outcome))
	d.Text(s.principal)
	d.Text(s.msgID)
	d.Bytes(s.hash)
}
