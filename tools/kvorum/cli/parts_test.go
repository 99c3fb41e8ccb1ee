package cli_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestPartsScanThePrefixOnlyToPlanAndAtTheEnd(t *testing.T) {
	t.Parallel()
	var stored []*kvpb.KeyValue
	for i := range 10 * api.MaxTxnOps {
		stored = append(stored, kv(fmt.Sprintf("/a/%04d", i), "old", 3))
	}
	var scans, parts atomic.Int64
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectRange: func(m *nats.Msg) *nats.Msg {
			scans.Add(1)
			if request(m, &kvpb.RangeRequest{}).GetMinModRevision() > 0 {
				return answer(&kvpb.RangeResponse{Revision: 99})
			}
			return answer(&kvpb.RangeResponse{Revision: 3, Kvs: stored})
		},
		api.SubjectTxn: func(m *nats.Msg) *nats.Msg {
			req := request(m, &kvpb.TxnRequest{})
			if len(req.GetSuccess()) > api.MaxTxnOps {
				return refuse(api.Errorf(api.KindTooManyOps, "more than %d operations", api.MaxTxnOps))
			}
			for _, c := range req.GetCompare() {
				if len(c.GetRangeEnd()) > 0 {
					scans.Add(1)
				}
			}
			return answer(&kvpb.TxnResponse{Revision: 3 + parts.Add(1), Succeeded: true})
		},
	})
	(&editor{t: t, flags: []string{"--server", url}}).do("apply --prune --parts " + must.TempFile(t, "a.json", `{"k": 1}`) + " /a/")
	must.Equal(t, parts.Load(), 11)
	must.Equal(t, scans.Load(), 2)
}

func TestPartsReportAKeyThatWasAddedMeanwhile(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ttl  time.Duration
		code int
	}{"a permanent key": {0, cli.ExitNo}, "a heartbeat": {time.Hour, cli.ExitOK}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newEditor(t)
			e.fill("/a/", api.MaxTxnOps)
			add := sync.OnceFunc(func() { must.In(t).Get(e.cluster.Client().Put(t.Context(), "/a/new", nil, client.WithTTL(c.ttl))) })
			var stderr strings.Builder
			code := cli.Main(t.Context(), append([]string{"mv", "--parts", "/a/", "/b/"}, e.flags...), cli.Streams{Out: onWrite(add), Err: &stderr})
			must.Equal(t, code, c.code)
			must.Equal(t, strings.Contains(stderr.String(), `"/a/new"`), c.code == cli.ExitNo)
			must.Equal(t, e.expect("list --count /b/", 0), "128\n")
		})
	}
}

func TestUndoInPartsNamesEachRevision(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.fill("/a/", api.MaxTxnOps)
	e.do("put /a/more 1", "del --prefix /a/")
	e.expect("undo --parts 4", 0, "revision 5: 128 changed", "revision 6: 1 changed")
}
