package client

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Send repeats requests, so every write needs a message id, not only puts and deletes.
func TestSendGivesWritesAnID(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	writes := map[string]bool{api.SubjectPut + "a": true, api.SubjectLock + "a": true, api.SubjectCompact: true, api.SubjectGet + "a": false}
	for subject, write := range writes {
		b.serve(subject, func(_ int, m *nats.Msg) *nats.Msg {
			if id := m.Header.Get(api.HeaderMsgID); (id != "") != write {
				t.Errorf("%s has the message id %q", subject, id)
			}
			return answers(&kvpb.Batch{})
		})
	}
	c := b.client()
	for subject := range writes {
		if _, _, err := c.Send(deadline(t), &nats.Msg{Subject: subject}); err != nil {
			t.Errorf("%s: %v", subject, err)
		}
	}
}
