package audit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// The audit log has who, what, which keys and the outcome, and neither values nor passwords;
// other programs may move it away at any time.
func TestAudit(t *testing.T) {
	a, written := testAudit(t)
	const txn = `{"if":[{"key":"/if","version":0}],"then":[{"put":{"key":"/then","value":"precious"}}],"else":[{"put":{"key":"/else","value":"precious"}}]}`
	nested := &kvpb.TxnResponse{Succeeded: true, Responses: []*kvpb.ResponseOp{{Response: &kvpb.ResponseOp_Txn{Txn: &kvpb.TxnResponse{}}}}}
	for _, c := range []struct {
		subject, body, principal string
		response                 proto.Message
		duplicate                bool
		err                      error
		want                     string
	}{
		{subject: "kv.put.db.primary", body: "precious", response: &kvpb.PutResponse{}, want: `"operation":"put","writes":["/db/primary"],"outcome":"ok","revision":7}`},
		{subject: "kv.put.a", principal: auth.System, want: `"secret":true,"operation":"put"`},
		{subject: "kv.put.a", response: &kvpb.PutResponse{}, duplicate: true, want: `"revision":7,"duplicate":true`},
		{subject: "kv.put.a", err: api.Errorf(api.KindTimeout, "late"), want: `"outcome":"unknown"`},
		{subject: "kv.delete.a", response: &kvpb.DeleteRangeResponse{}, want: `"deleted":0`},
		{subject: "kv.delete-range", body: `{"key":"/a/","prefix":true,"prev":true}`, err: api.Errorf(api.KindPermissionDenied, "no"),
			want: `"reads":["/a/../a0"],"writes":["/a/../a0"],"error":"permission_denied","outcome":"denied"`},
		{subject: "kv.range", body: `{"key_base64":"/w==","range_end_base64":"AA=="}`, want: `"reads":["\"\\xff\".."]`},
		{subject: "kv.txn", body: txn, response: &kvpb.TxnResponse{Succeeded: true}, want: `"reads":["/if"],"writes":["/then"],"outcome":"ok"`},
		{subject: "kv.txn", body: txn, response: &kvpb.TxnResponse{}, want: `"writes":["/else"],"outcome":"compare_failed"`},
		{subject: "kv.txn", body: `{"then":[{"txn":` + txn + `}]}`, response: nested, want: `"writes":["/else"],"outcome":"ok"`},
		{subject: "kv.lock.job", body: `{"ttl":"5s"}`, response: &kvpb.LockResponse{Lease: 9}, want: `"writes":["/job/0000000000000009"],"lease":"0000000000000009","outcome":"not_acquired"`},
		{subject: "kv.lease.grant", body: `{"ttl":"5s"}`, response: &kvpb.LeaseGrantResponse{Id: 9}, want: `"lease":"0000000000000009"`},
		{subject: api.SubjectBucketWrite, body: `{"key":"/a/k","value":"precious"}`, want: `"operation":"bucket-write-put","writes":["/a/k"]`},
		{subject: api.SubjectBucketWrite, body: `{"key":"/a/k","operation":"purge"}`, want: `"operation":"bucket-write-purge"`},
		{subject: api.SubjectBucketPurge, body: `{"bucket":"a"}`, response: &kvpb.BucketPurgeResponse{Purged: 3}, want: `"writes":["/a/../a0"],"outcome":"ok","revision":7,"deleted":3`},
		{subject: "kv.compact", body: `{"revision":3}`, want: `"at_revision":3`},
		{subject: api.SubjectRetentionSet, body: `{"prefix":"/a/","versions":3,"for":"1h"}`, want: `"retention":{"prefix":"/a/","versions":3,"for":"1h0m0s"}`},
		{subject: api.SubjectRetentionPurge, body: `{"key":"/a/","prefix":true}`, response: &kvpb.PurgeResponse{Purged: 2}, want: `"writes":["/a/../a0"],"outcome":"ok","revision":7,"deleted":2`},
		{subject: api.SubjectVersions, body: `{"key":"/a"}`, want: `"operation":"versions","reads":["/a"]`},
		{subject: api.SubjectRangeAt, body: `{"key":"/a","time":"2026-01-01T00:00:00Z"}`, response: &kvpb.RangeAtResponse{AtRevision: 3}, want: `"reads":["/a"],"at_revision":3`},
		{subject: api.SubjectMemberRemove, body: `{"name":"node-3"}`, response: &kvpb.MembersResponse{Id: 3}, want: `"member":{"name":"node-3","id":"0000000000000003"}`},
		{subject: api.SubjectMoveLeader, body: `{}`, response: &kvpb.MoveLeaderResponse{Leader: "node-2"}, want: `"member":{"name":"node-2"}`},
		{subject: "kv.auth.login", body: `{"name":"alice","password":"precious"}`, response: &kvpb.LoginResponse{Token: "precious"}, want: `"target_user":"alice"`},
		{subject: "kv.auth.change", body: `{"changes":[{"add_user":{"name":"alice","password":"precious"}}]}`, want: `alice`},
	} {
		r := auditRequest(t, c.subject, c.body, c.principal)
		var answer wire.Answer
		if c.response != nil {
			var err error
			answer, err = r.Parsed.Result(mvcc.Result{Response: c.response, Revision: 7, Duplicate: c.duplicate})
			must.OK(t, err)
		}
		a.Answered(r, answer, c.err)
		if text := written(); !strings.Contains(text, c.want) || strings.Contains(text, "precious") || strings.Count(text, "\n") != 1 {
			t.Errorf("%s: %s, want %s", c.subject, text, c.want)
		}
	}
}

func TestAuditOfWritesPendingAtShutdown(t *testing.T) {
	a, written := testAudit(t)
	done, pending := auditRequest(t, "kv.put.done", "", ""), auditRequest(t, "kv.put.pending", "", "")
	a.Submitted(done)
	a.Submitted(pending)
	a.Answered(done, wire.Answer{}, nil)
	if text := written(); strings.Count(text, "\n") != 2 || !strings.Contains(text, `["/pending"],"error":"timeout","outcome":"unknown"`) {
		t.Error(text)
	}
}

func TestAuditThinsOutPolls(t *testing.T) {
	a, written := testAudit(t)
	for second := range int64(90) {
		for _, poll := range [][2]string{{"1", "/a"}, {"1", "/b"}, {"2", "/a"}} {
			r := auditRequest(t, api.SubjectFeed, `{"after":"1","key":"`+poll[1]+`"}`, poll[0])
			r.Began = time.Unix(second, 0)
			a.Answered(r, wire.Answer{}, nil)
		}
	}
	if text := written(); strings.Count(text, "\n") != 6 {
		t.Errorf("want two lines for each user and range:\n%s", text)
	}
}

func auditRequest(t *testing.T, subject, body, principal string) *Request {
	t.Helper()
	op := wire.Find(subject)
	parsed, err := op.Parse(&nats.Msg{Subject: subject, Data: []byte(body)}, principal)
	must.OK(t, err)
	return &Request{Parsed: parsed, Endpoint: op.Name}
}

// testAudit returns an audit log, and a function that flushes, reads and rotates its file.
func testAudit(t *testing.T) (*Log, func() string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "audit.log")
	a := NewLog(path, func() *auth.View { return nil }, slog.New(slog.DiscardHandler))
	ended, end := context.WithCancel(context.Background())
	end()
	return a, func() string {
		a.Run(ended)
		text, err := os.ReadFile(path)
		must.OK(t, errors.Join(err, os.Rename(path, path+".1")))
		return string(text)
	}
}

func TestAuditOmitsTheNodesOwnPolls(t *testing.T) {
	a, written := testAudit(t)
	for _, own := range []bool{true, false} {
		r := auditRequest(t, api.SubjectFeed, fmt.Sprintf(`{"after":"1","key":"/%v"}`, own), auth.System)
		r.Own = own
		a.Answered(r, wire.Answer{}, nil)
	}
	if text := written(); strings.Contains(text, "/true") || !strings.Contains(text, "/false") {
		t.Error(text)
	}
}
