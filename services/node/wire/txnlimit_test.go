package wire

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
)

func TestTxnLimit(t *testing.T) {
	for _, c := range []struct {
		ops, limit int
		version    uint32
		want       api.Kind
	}{
		{128, 128, 1, ""}, {129, 128, 2, api.KindTooManyOps},
		{128, 200, 1, ""}, {129, 200, 1, api.KindUnavailable}, {200, 200, 2, ""}, {201, 200, 2, api.KindTooManyOps},
	} {
		body := `{"then":[` + strings.Repeat(`{"get":{"key":"a"}},`, c.ops-1) + `{"put":{"key":"a","value":""}}]}`
		_, err := Find(api.SubjectTxn).ParseWithin(&nats.Msg{Subject: api.SubjectTxn, Data: []byte(body)}, "", mvcc.Limits{TxnOps: c.limit, RequestBytes: api.MaxRequestBytes}, &command.Roster{Version: c.version})
		if api.KindOf(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
