package natskv

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMaxBytesIsAQuota(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, native := waittest.Context(t), c.Client()
	kv := bucketOf(t, connect(t, c.URLs[0]), jetstream.KeyValueConfig{Bucket: "b", MaxBytes: 100})
	if got := must.In(t).Get(kv.Status(ctx)).Config().MaxBytes; got != 100 {
		t.Errorf("max_bytes is %d", got)
	}
	must.In(t).Get(kv.Put(ctx, "a", make([]byte, 96)))

	var refusal *jetstream.APIError
	if _, err := kv.Put(ctx, "b", nil); !errors.As(err, &refusal) || refusal.ErrorCode != 10077 || !strings.Contains(refusal.Description, `"/b/"`) {
		t.Errorf("a put through the bucket: %v", err)
	}
	if _, err := native.Put(ctx, "/b/b", nil); !errors.Is(err, client.ErrQuotaExceeded) {
		t.Errorf("a put of the Go client: %v", err)
	}
	if err := kv.Delete(ctx, "none"); !errors.As(err, &refusal) || refusal.ErrorCode != 10077 {
		t.Errorf("the marker of a key without entries: %v", err)
	}
	must.OK(t, errors.Join(kv.Delete(ctx, "a"), kv.Delete(ctx, "none")))
	must.In(t).Get(kv.Put(ctx, "b", nil))

	got := must.In(t).Get(native.SetQuota(ctx, "/b", client.QuotaAmounts{Bytes: 10}))
	if want := (client.QuotaAmounts{Bytes: int64(len("/b/none/b/a/b/b")), Keys: 1}); got.Used != want || !got.Exceeded() {
		t.Errorf("the quota is %+v, want the usage %+v", got, want)
	}
	must.OK(t, native.RemoveQuota(ctx, "/b"))
	if all := must.In(t).Get(native.Quotas(ctx)); len(all) != 1 || !all[0].Bucket || all[0].Limit.Bytes != 100 {
		t.Errorf("the quotas are %+v", all)
	}
}
