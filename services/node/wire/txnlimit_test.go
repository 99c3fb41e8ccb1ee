package wire

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
)

func TestTxnLimit(t *testing.T) {
	for _, c := range []struct {
		ops, limit int
		want       api.Kind
	}{
		{128, 128, ""}, {129, 128, api.KindTooManyOps}, {200, 200, ""}, {201, 200, api.KindTooManyOps},
	} {
		body := `{"then":[` + strings.Repeat(`{"get":{"key":"a"}},`, c.ops-1) + `{"put":{"key":"a","value":""}}]}`
		_, err := Find(api.SubjectTxn).ParseWithin(&nats.Msg{Subject: api.SubjectTxn, Data: []byte(body)}, "", mvcc.Limits{TxnOps: c.limit, RequestBytes: api.MaxRequestBytes}, &command.Roster{Version: roster.OldestServed})
		if api.KindOf(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
