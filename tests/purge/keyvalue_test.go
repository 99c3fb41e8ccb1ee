package purge

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

func keyValue(t *testing.T) surface {
	gets := []string{`{"seq":$REV}`, `{"last_by_subj":"$KV.app.job.0000000000000007"}`, `{"seq":1,"next_by_subj":"$KV.app.job.*"}`}
	s := surface{
		probes: map[string]probe{
			"DIRECT.GET": asks("$JS.API.DIRECT.GET.KV_app", gets...),
			"STREAM.MSG.GET": func(r *reader) string {
				replies := asks("$JS.API.STREAM.MSG.GET.KV_app", gets...)(r)
				return strings.ReplaceAll(replies, base64.StdEncoding.EncodeToString([]byte(secret)), secret)
			},
			"CONSUMER.CREATE": func(r *reader) string {
				inbox := must.In(t).Get(r.nc.SubscribeSync(nats.NewInbox()))
				defer inbox.Unsubscribe()
				r.consumer("CONSUMER.CREATE", `"name":%q,"ack_policy":"none","deliver_subject":"`+inbox.Subject+`"`)
				return string(must.In(t).Get(inbox.NextMsgWithContext(r.ctx)).Data)
			},
			"CONSUMER.DURABLE.CREATE": func(r *reader) string {
				return r.pull(r.consumer("CONSUMER.DURABLE.CREATE", `"durable_name":%q,"ack_policy":"explicit"`))
			},
			"CONSUMER.MSG.NEXT": func(r *reader) string {
				return r.pull(r.consumer("CONSUMER.CREATE", `"name":%q,"ack_policy":"none"`))
			},
		},
		valueless: `INFO CONSUMER.NAMES CONSUMER.INFO CONSUMER.DELETE
			STREAM.INFO STREAM.CREATE STREAM.UPDATE STREAM.DELETE STREAM.PURGE STREAM.NAMES STREAM.LIST`,
	}
	// The service does not export its table of operations.
	table := must.ReadFile(t, "../../services/natskv/dispatch.go")
	for _, row := range regexp.MustCompile(`subject: +"(.*?)\.?"`).FindAllSubmatch(table, -1) {
		s.operations = append(s.operations, string(row[1]))
	}
	return s
}

// consumer creates a consumer of the key's whole history. settings is a format that takes its name.
func (r *reader) consumer(operation, settings string) (name string) {
	waittest.Until(r.t, "a consumer", func() bool {
		name = nuid.Next()
		config := `{"deliver_policy":"all","filter_subject":"$KV.app.job.0000000000000007","inactive_threshold":60000000000,` + fmt.Sprintf(settings, name) + `}`
		return !strings.Contains(r.ask("$JS.API."+operation+".KV_app."+name, `{"stream_name":"KV_app","config":`+config+`}`), `"error"`)
	})
	return name
}

// pull returns the consumer's oldest entry.
func (r *reader) pull(consumer string) string {
	inbox := must.In(r.t).Get(r.nc.SubscribeSync(nats.NewInbox()))
	defer inbox.Unsubscribe()
	must.OK(r.t, r.nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.KV_app."+consumer, inbox.Subject, []byte(`{"batch":1}`)))
	m, err := inbox.NextMsgWithContext(r.ctx)
	if err != nil {
		return err.Error()
	}
	return string(m.Data)
}
