package consumer

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

func TestWatchThroughAnImport(t *testing.T) {
	for name, c := range map[string]struct {
		deliver, before, late, ended string // the last three are subscriptions
		refused                      bool
	}{
		"default prefix":       {deliver: "_INBOX.w"},
		"subscribes first":     {deliver: "re.app.w", before: "re.app.w"},
		"subscribes later":     {deliver: "re.app.w.1", before: "re.app.client.*"},
		"interest comes late":  {deliver: "re.app.w", late: "re.app.client.*"},
		"prefix not imported":  {deliver: "re.app.w", before: "re.other.client.*", refused: true},
		"import is taken away": {deliver: "re.app.w", before: "re.app.client.*", ended: "re.app.client.*", refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *fakeNode) {
				n.set.Interest("", c.before, true)
				n.set.Interest("", c.ended, false)
				config := jsapi.ConsumerConfig{DeliverSubject: c.deliver, FlowControl: true, Heartbeat: heartbeatEvery, MaxDeliver: 1}
				body := must.In(t).Get(json.Marshal(map[string]any{"stream_name": "KV_b", "config": config}))
				answer := make(chan error, 1)
				must.OK(t, n.set.Create(ID{Bucket: "b"}, fair.Sender{}, importedReply+"hub.1", body, func(_ *jsapi.ConsumerInfo, err error) { answer <- err }))
				synctest.Wait()
				n.set.Interest("", c.late, true)
				err := <-answer
				if !c.refused {
					must.OK(t, err)
				} else if err == nil || !strings.Contains(err.Error(), "--inbox-prefixes") {
					t.Errorf("got %v, want an error that names the flag", err)
				}
			})
		})
	}
}
