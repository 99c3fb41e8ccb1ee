package subscribers

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// eventKey identifies the store key that an event's message is about. header is the message's header api.HeaderKey, and is empty
// if the subject has the whole key.
type eventKey struct{ subject, header string }

func keyOf(m delivery.Message) eventKey { return eventKey{m.Subject, headerOf(m, api.HeaderKey)} }

func headerOf(m delivery.Message, name string) string {
	_, value, _ := bytes.Cut(m.Header, []byte("\n"+name+": "))
	value, _, _ = bytes.Cut(value, []byte("\r"))
	return string(value)
}

// insertion is a call of Insert in progress.
type insertion struct {
	keys map[eventKey]bool // the keys for which no regular event has been delivered since the call began
}

func newInsertion(keys [][]byte) *insertion {
	i := &insertion{make(map[eventKey]bool, len(keys))}
	for _, key := range keys {
		tokens, full := subject.Event(key)
		k := eventKey{subject: api.SubjectWatch + tokens}
		if !full {
			k.header = subject.EscapeHeader(key)
		}
		i.keys[k] = true
	}
	return i
}

func (i *insertion) supersede(delivered []delivery.Message) {
	for _, m := range delivered {
		delete(i.keys, keyOf(m))
	}
}

// Insert sends extra events for the given keys to the subscribers in one NATS account, but never after a newer event of the same
// key. build creates the messages, from a state that includes all events that were delivered before the call. Regular events are
// still delivered while Insert waits for that state. If one of them is for one of the given keys, Insert drops its own message
// for that key.
func (d *Delivery) Insert(ctx context.Context, account string, keys [][]byte, build func(*mvcc.Published) ([]delivery.Message, error)) error {
	own := newInsertion(keys)
	d.sending.Lock()
	d.insertions = append(d.insertions, own)
	delivered := d.Position()
	d.sending.Unlock()

	var messages []delivery.Message
	wait.Poll(ctx, 10*time.Millisecond, func() bool { return d.State().Revision >= delivered.Revision })
	err := ctx.Err()
	if err == nil {
		messages, err = build(d.State())
	}

	d.sending.Lock()
	defer d.sending.Unlock()
	d.insertions = slices.DeleteFunc(d.insertions, func(i *insertion) bool { return i == own })
	if err != nil {
		return err
	}
	if d.route == nil {
		return errNoRoute
	}
	d.send(account, slices.DeleteFunc(messages, func(m delivery.Message) bool { return !own.keys[keyOf(m)] }))
	return nil
}
