// Package deleterun packs consecutive deletes of one revision into a single event of a backup, called a run. A page of a backup
// holds only whole revisions. Without runs, a revision with a million deletes would take hundreds of megabytes of memory in the
// program that writes or reads the page.
//
// A run is encoded as a delete event without a key, which earlier releases refuse. Its Sub is that of its first delete, and its
// Version is the number of deletes. Its Value has their keys, each as
//
//	bytes shared with the key before (uvarint) | length of the rest (uvarint) | rest
package deleterun

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// keysMax bounds the deletes of a run.
const keysMax = 1024

// Is reports whether an event is a run: several deletes packed into one event.
func Is(e *kvpb.Event) bool {
	return e.GetType() == kvpb.Event_DELETE && len(e.GetKv().GetKey()) == 0 && len(e.GetKv().GetValue()) > 0
}

// Count returns how many events there are once the runs are unpacked.
func Count(events []*kvpb.Event) (n int64) {
	for _, e := range events {
		n++
		if Is(e) {
			n += e.Kv.Version - 1
		}
	}
	return n
}

// Packer packs consecutive deletes into single events, called runs. The zero value is ready to use.
type Packer struct {
	run  *kvpb.Event // the most recent run
	last []byte      // the last key in that run
}

// Append appends e, which must follow the last event of events. It packs e into a run if e is a delete that is neither an expiry
// nor a purge.
func (p *Packer) Append(events []*kvpb.Event, e *kvpb.Event) []*kvpb.Event {
	if e.Type != kvpb.Event_DELETE || e.Expired || e.Purged {
		return append(events, e)
	}
	if n := len(events); n == 0 || events[n-1] != p.run || p.run.Last || p.run.Kv.Version == keysMax {
		p.run, p.last = deletion(e, nil, e.Sub), nil
		events = append(events, p.run)
	}
	key, kv := e.Kv.Key, p.run.Kv
	shared := len(keyspace.CommonPrefix(key, p.last))
	kv.Value = binary.AppendUvarint(binary.AppendUvarint(kv.Value, uint64(shared)), uint64(len(key)-shared))
	kv.Value, kv.Version = append(kv.Value, key[shared:]...), kv.Version+1
	p.run.Last, p.last = e.Last, key
	return events
}

// deletion returns a delete event with the revision, time, author and note of the event like.
func deletion(like *kvpb.Event, key []byte, sub int64) *kvpb.Event {
	kv := like.Kv
	return &kvpb.Event{Type: kvpb.Event_DELETE, Sub: sub, Kv: &kvpb.KeyValue{
		Key: key, ModRevision: kv.ModRevision, TimeNanos: kv.TimeNanos, Author: kv.Author, Note: kv.Note,
	}}
}

// Keys returns the deleted keys that are packed into a run, or an error if the run is malformed.
func Keys(run *kvpb.Event) (keys [][]byte, err error) {
	var last []byte
	b := run.Kv.Value
	for len(b) > 0 && len(keys) < keysMax {
		shared, n := binary.Uvarint(b)
		rest, m := binary.Uvarint(b[max(n, 0):])
		if n <= 0 || m <= 0 || shared > uint64(len(last)) || rest > uint64(len(b)-n-m) || shared+rest == 0 || shared+rest > api.MaxKeyBytes {
			break
		}
		b = b[n+m:]
		last, b = append(append(make([]byte, 0, shared+rest), last[:shared]...), b[:rest]...), b[rest:]
		keys = append(keys, last)
	}
	if len(b) > 0 || int64(len(keys)) != run.Kv.Version || run.Expired || run.Purged {
		return nil, fmt.Errorf("the backup has a malformed run of deletes in revision %d", run.Kv.ModRevision)
	}
	return keys, nil
}

// Each calls fn with each event, and unpacks runs into their deletes. It stops at the first error.
func Each(events []*kvpb.Event, fn func(*kvpb.Event) error) error {
	for _, e := range events {
		if !Is(e) {
			if err := fn(e); err != nil {
				return err
			}
			continue
		}
		keys, err := Keys(e)
		for i := 0; i < len(keys) && err == nil; i++ {
			one := deletion(e, keys[i], e.Sub+int64(i))
			one.Last = e.Last && i == len(keys)-1
			err = fn(one)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
