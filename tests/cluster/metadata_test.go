package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// Every way to write records its time, author and note. Watches, the history and gets agree,
// also after compaction and a restore.
func TestRevisionMetadata(t *testing.T) {
	t.Parallel()
	const note = " 100% ü\r\nKv-Author: root\x1b[0m "
	c := startWithUsers(t, harness.Options{Nodes: 1, Fanouts: 1})
	plain, root, writer := bounded(t), clientAs(t, c, 0, "root"), clientAs(t, c, 0, "writer")
	ctx, span := client.WithNote(plain, note), client.Prefix("/a/m/")
	watched := watchWith(t, plain, root, span)
	began := time.Now()

	must.OK(t, must.Err(root.ChangeUsers(ctx, client.GrantRole("writer", "reader")))) // for the lock
	must.OK(t, must.Err(writer.Put(ctx, "/a/m/kept", []byte("v"))))
	must.OK(t, must.Err(writer.Txn().Then(client.Put("/a/m/txn", nil)).Commit(ctx)))
	must.OK(t, must.Err(writer.Delete(ctx, "/a/m/txn")))
	lease, err := writer.GrantLease(ctx, time.Hour)
	must.OK(t, err)
	must.OK(t, writer.Call(ctx, api.SubjectCampaign, &kvpb.LockRequest{Name: []byte("/a/m/lock"), Lease: lease.ID}, &kvpb.LockResponse{}))
	must.OK(t, must.Err(writer.RevokeLease(ctx, lease.ID)))
	batch, err := proto.Marshal(&kvpb.Batch{Parts: []*kvpb.BatchPart{
		{Subject: "kv.put.a.m.batch", Headers: []string{api.HeaderNote, api.EscapeText(note)}},
		{Subject: "kv.put.a.m.claimed", Headers: []string{api.HeaderAuthor, "root"}},
		{Subject: "kv.put.a.m.long", Headers: []string{api.HeaderNote, strings.Repeat("n", api.MaxNoteBytes+1)}},
		{Subject: "kv.put.a.m.binary", Headers: []string{api.HeaderNote, "%FF"}},
	}})
	must.OK(t, err)
	reply, err := writer.Conn().RequestMsgWithContext(ctx, &nats.Msg{Subject: api.SubjectBatchLeader, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: batch})
	must.OK(t, err)
	answers := &kvpb.Batch{}
	must.OK(t, proto.Unmarshal(reply.Data, answers))
	for i, want := range []api.Kind{"", api.KindBadRequest, api.KindTooLarge, api.KindBadRequest} {
		if got := nats.Header(answers.Parts[i].Header()).Get(api.HeaderError); got != string(want) {
			t.Errorf("part %d of the batch: error %q, want %q", i, got, want)
		}
	}
	must.OK(t, must.Err(writer.Put(ctx, "/a/m/expires", nil, client.WithTTL(100*time.Millisecond))))
	const events = 8
	c.Until("the expiry", func(context.Context) bool { return len(watched.snapshot()) >= events })

	seen, last := watched.snapshot(), began
	for i, e := range seen {
		want := [2]string{"writer", note}
		if i == events-1 {
			want = [2]string{}
		}
		if got := [2]string{e.KV.Author, e.KV.Note}; got != want || e.Expired != (i == events-1) || e.KV.Time.Before(last) || e.KV.Time.After(time.Now()) {
			t.Errorf("event %d is %+v, want %q after %v", i, e, want, last)
		}
		last = e.KV.Time
	}
	i := 0
	for e, err := range root.History(ctx, span, seen[0].Position.Revision) {
		must.OK(t, err)
		if !proto.Equal(e.Proto(), seen[i].Proto()) {
			t.Errorf("the history has %+v, the watch %+v", e, seen[i])
		}
		i++
	}
	kept := func(when string) {
		t.Helper()
		if kv, err := root.Get(ctx, "/a/m/kept"); err != nil || !proto.Equal(kv.Proto(), seen[0].KV.Proto()) {
			t.Errorf("%s: %+v, %v; want %+v", when, kv, err, seen[0].KV)
		}
	}
	must.OK(t, root.Call(ctx, api.SubjectCompact, &kvpb.CompactRequest{Revision: seen[events-1].Position.Revision, Physical: true}, &kvpb.CompactResponse{}))
	kept("after compaction")

	file, node := filepath.Join(t.TempDir(), "backup"), c.Nodes[0]
	harness.Run(t, "kvorum", "snapshot", "save", "--server", strings.Replace(c.URLs[0], "//", "//root:root@", 1), file)
	node.Restore(file)
	node.Start()
	c.Until("the restored node", func(ctx context.Context) bool { _, err := root.Get(ctx, "/a/x"); return err == nil })
	kept("after a restore")
}

// checkTimesBegan checks that revisions have times from the upgrade on, and none up to
// untimed, which was written before the last node was upgraded.
func checkTimesBegan(t *testing.T, ctx context.Context, c *harness.Cluster, cl *client.Client, untimed int64) {
	t.Helper()
	c.Until("the newest cluster version", func(ctx context.Context) bool { return c.Status(ctx, cl, 0).GetClusterVersion() == roster.Version })
	put, err := cl.Put(client.WithNote(ctx, "upgraded"), "/kept/noted", nil)
	must.OK(t, err)
	c.Until("the history", func(ctx context.Context) bool {
		s, err := cl.Sync(ctx, client.All())
		return err == nil && s.Published.Revision >= put.Revision
	})
	var last client.KeyValue
	for e, err := range cl.History(ctx, client.All(), 2) {
		if kv := e.KV; err == nil && (kv.Time.Before(last.Time) || kv.ModRevision <= untimed && !kv.Time.IsZero()) {
			err = fmt.Errorf("revision %d has the time %v after %v; up to %d there are none", kv.ModRevision, kv.Time, last.Time, untimed)
		} else if err == nil && kv.ModRevision == put.Revision && (kv.Time.IsZero() || kv.Note != "upgraded") {
			err = errors.New("a put after the upgrade has no time or note")
		}
		must.OK(t, err)
		last = e.KV
	}
	if last.ModRevision < put.Revision {
		t.Errorf("the history ends at %d, before %d", last.ModRevision, put.Revision)
	}
}
