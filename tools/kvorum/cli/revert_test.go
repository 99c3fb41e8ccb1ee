package cli_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func kv(key, value string, mod int64) *kvpb.KeyValue {
	return &kvpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: 2, ModRevision: mod, Version: 1}
}

// past answers ranges as of revisions 5 and 9, the newest, and takes transactions. The
// conditions of a second one do not hold.
func past(t *testing.T, then, now []*kvpb.KeyValue, committed *[]*kvpb.TxnRequest) string {
	return cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		"kv.range": func(m *nats.Msg) *nats.Msg {
			req, kvs := request(m, &kvpb.RangeRequest{}), now
			if req.GetRevision() == 5 {
				kvs = then
			}
			if req.CountOnly {
				kvs = nil
			}
			return answer(&kvpb.RangeResponse{Revision: 9, Kvs: kvs})
		},
		"kv.txn": func(m *nats.Msg) *nats.Msg {
			req := request(m, &kvpb.TxnRequest{})
			if len(req.Success) > api.MaxTxnOps {
				return refuse(api.Errorf(api.KindTooManyOps, "more than %d operations", api.MaxTxnOps))
			}
			if req.DryRun || req.Success[0].GetRange() != nil { // or the reads that look for the conflicting key
				return answer(&kvpb.TxnResponse{Revision: 9})
			}
			*committed = append(*committed, req)
			return answer(&kvpb.TxnResponse{Revision: 10, Succeeded: len(*committed) != 2})
		},
		"kv.lease.info": func(m *nats.Msg) *nats.Msg {
			if request(m, &kvpb.LeaseInfoRequest{}).GetId() == 7 {
				return answer(&kvpb.LeaseInfoResponse{Id: 7, TtlMillis: 5000})
			}
			return refuse(api.Errorf(api.KindLeaseNotFound, "it has ended"))
		},
	})
}

func TestDiffAndRevert(t *testing.T) {
	ended, living := kv("/ended", "e", 3), kv("/living", "l", 3)
	ended.Lease, living.Lease = 6, 7
	var committed []*kvpb.TxnRequest
	url := past(t,
		[]*kvpb.KeyValue{kv("/a", "old", 3), kv("/deleted", "d", 4), ended, living, kv("/same", "s", 2), kv("/z", "z", 2)},
		[]*kvpb.KeyValue{kv("/a", "new", 8), kv("/added", "x", 7), kv("/same", "s", 6), kv("/z", "z", 2)}, &committed)
	run := func(line string) (int, string, string) {
		return run(t, "", append(strings.Fields(line), "--server", url)...)
	}
	code, stdout, stderr := run("diff --include-ephemeral 5 9")
	if want := "- /a old\n+ /a new\n+ /added x\n- /deleted d\n- /ended e\n- /living l\n"; code != 0 || stdout != want || stderr != "" {
		t.Errorf("diff: exit code %d\n%s%s", code, stdout, stderr)
	}
	if _, stdout, _ := run("diff -o json 5"); !strings.Contains(stdout, `"prev":{"key":"/a","value":"old"`) {
		t.Errorf("diff as JSON:\n%s", stdout)
	}
	if code, _, _ := run("diff x"); code != 2 {
		t.Errorf("diff x: exit code %d", code)
	}

	back := "- /a new\n+ /a old\n- /added x\n+ /deleted d\n+ /living l\n"
	if code, stdout, _ := run("revert --include-ephemeral --dry-run --to 5 --any-prefix /"); code != 0 || stdout != back || len(committed) > 0 {
		t.Errorf("revert --dry-run: exit code %d, %d transactions\n%s", code, len(committed), stdout)
	}
	if code, stdout, stderr := run("revert --include-ephemeral --to 5 --any-prefix /"); code != 0 || stdout != "- /a\n+ /a\n- /added\n+ /deleted\n+ /living\n" || !strings.Contains(stderr, "--include-ephemeral --to 9 --any-prefix /\n") || len(committed) != 1 {
		t.Fatalf("revert: exit code %d, %d transactions\n%s%s", code, len(committed), stdout, stderr)
	}
	var did []string
	for i, op := range committed[0].Success {
		c := committed[0].Compare[i]
		did = append(did, fmt.Sprintf("%s at %d: put %s, lease %d", c.Key, c.Number, op.GetPut().GetValue(), op.GetPut().GetLease()))
	}
	want := []string{"/a at 8: put old, lease 0", "/added at 7: put , lease 0", "/deleted at 0: put d, lease 0", "/living at 0: put l, lease 7"}
	if !slices.Equal(did, want) || committed[0].Success[1].GetDeleteRange() == nil {
		t.Errorf("the transaction: %q", did)
	}
	if code, stdout, stderr := run("revert --to 5 --any-prefix /"); code != 3 || stdout != "" || !strings.Contains(stderr, "0 keys were changed") {
		t.Errorf("somebody else was faster: exit code %d\n%s%s", code, stdout, stderr)
	}
}

func TestRevertMany(t *testing.T) {
	var then []*kvpb.KeyValue
	for i := range 2*api.MaxTxnOps + 1 {
		then = append(then, kv(fmt.Sprintf("/k/%04d", i), "old", 3))
	}
	var committed []*kvpb.TxnRequest
	url := past(t, then, nil, &committed)
	code, stdout, stderr := run(t, "", "revert", "--to", "5", "/k/", "--server", url)
	if code != 1 || stdout != "" || !strings.Contains(stderr, "--parts") || len(committed) > 0 {
		t.Errorf("exit code %d, %d transactions: %s", code, len(committed), stderr)
	}
	code, stdout, stderr = run(t, "", "revert", "--parts", "--to", "5", "/k/", "--server", url)
	if code != 3 || strings.Count(stdout, "\n") != api.MaxTxnOps || !strings.Contains(stderr, fmt.Sprint(api.MaxTxnOps, " keys were changed")) {
		t.Errorf("in parts, with somebody else's change after the first: exit code %d, %d lines: %s", code, strings.Count(stdout, "\n"), stderr)
	}
	code, stdout, _ = run(t, "", "revert", "--parts", "--to", "5", "/k/", "--server", url)
	if code != 0 || strings.Count(stdout, "\n") != len(then) || len(committed) != 5 {
		t.Errorf("in parts: exit code %d, %d transactions, %d lines", code, len(committed), strings.Count(stdout, "\n"))
	}
}
