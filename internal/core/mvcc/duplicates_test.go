package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func duplicateWrite(t *testing.T, id, msgID string) *command.Command {
	return bucketCommand(t, fmt.Sprintf(`bucket_write {key: "/a/k" duplicate_id: %q} msg_id: %q`, id, msgID))
}

func TestDuplicateWindow(t *testing.T) {
	for settings, window := range map[string]int64{``: 120e9, `ttl_millis: 2000`: 2e9, `config: '{"name":"KV_a","duplicate_window":500}'`: 500} {
		b, create := newBucketMachine(t, defaultLimits), `bucket_set {name: "a" settings {`+settings+`}}`
		write := func(msgID string, original int64) int64 {
			t.Helper()
			applied := b.apply(duplicateWrite(t, "x", msgID))
			res := applied.Results[0][0]
			revision := res.Response.(*kvpb.BucketWriteResponse).Revision
			if res.Duplicate != (original != 0) || res.Duplicate != (len(applied.Events) == 0) || res.Duplicate && revision != original {
				t.Fatalf("%s: write %s: %+v, want the original %d", settings, msgID, res, original)
			}
			return revision
		}
		b.run(create)
		first := write("1", 0)
		b.compactAndRestart()
		b.now += window - 1
		write("2", first)
		b.now++
		write("1", first) // a node's own repeats
		write("2", first)
		second := write("3", 0)
		write("", second)
		b.run(`bucket_delete {bucket: "a"}`, create)
		write("3", second)
		write("4", 0)
	}
}

// A write can take two ids, so an entry can have more than it has commands.
func TestDuplicateIDsFillTheWindow(t *testing.T) {
	l := defaultLimits
	l.dedup.IDs, l.dedup.Growth = 3, 2*store.MaxCommands/3
	b := newBucketMachine(t, l)
	b.run(`bucket_set {name: "a"} msg_id: "odd"`)
	var writes []*command.Command
	for i := range store.MaxCommands {
		writes = append(writes, duplicateWrite(t, fmt.Sprint(i), fmt.Sprint(i)))
	}
	if last := b.apply(writes...).Results[0][len(writes)-1]; last.Err == nil || last.Err.Kind != api.KindOverloaded {
		t.Fatalf("%+v", last)
	}
	b.compactAndRestart()
	b.must(b.m.Published().ForgetIDs(b.m.Published().NextID()))
	b.compactAndRestart()
	b.must(writes[len(writes)-1])
}
