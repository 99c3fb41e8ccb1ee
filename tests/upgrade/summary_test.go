package upgrade

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4/fb"

	"github.com/kvorum/kvorum/internal/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// Table summaries have no data format of their own, so each release must read and verify tables with them.
func TestRollbackWithSummaries(t *testing.T) { harness.EachRelease(t, testRollbackWithSummaries) }

func testRollbackWithSummaries(t *testing.T, released string) {
	const keys = 200
	key := func(i int) string { return fmt.Sprintf("/large/%03d", i) }
	value := func(i int) []byte { return bytes.Repeat([]byte(key(i)), 2000) }
	c := harness.StartFrom(t, released, harness.Options{})
	node, l := c.Nodes[0], &load{t: t, c: c}
	node.Terminate()
	node.From(harness.Bin())
	node.Start()
	cl := c.ClientOf(0)
	for i := range keys {
		c.AwaitPut("a put", cl, key(i), value(i))
	}
	must.OK(t, must.Err(cl.Compact(t.Context(), l.revision(cl, 0), true)))
	must.OK(t, must.Err(cl.Defragment(t.Context(), node.Name)))
	node.Terminate()
	tables, err := filepath.Glob(filepath.Join(node.Flag("--data-dir"), "state-*", "*.sst"))
	if !slices.ContainsFunc(tables, func(path string) bool { return hasSummary(must.ReadFile(t, path)) }) {
		t.Fatalf("none of %d tables has a summary: %v", len(tables), err)
	}

	scrubs := released != harness.Released(t)
	if node.From(released); scrubs {
		node.With("--scrub-interval", "1s")
	}
	node.Start()
	cl = c.ClientOf(0)
	l.revision(cl, 0)
	for i := range keys {
		if kv, err := cl.Get(t.Context(), key(i)); err != nil || !bytes.Equal(kv.Value, value(i)) {
			t.Fatalf("%s has another value: %v", key(i), err)
		}
	}
	if scrubs {
		node.AwaitLog("the scrub is done")
	}
	if strings.Contains(node.Log(), "rebuilding") {
		t.Error("the node was rebuilt")
	}
}

// hasSummary reports whether a table has data between its last block and its index.
func hasSummary(table []byte) bool {
	var section []byte
	for range 2 { // the checksum, then the index; each is followed by its length
		end := len(table) - 4
		begin := end - int(binary.BigEndian.Uint32(table[end:]))
		table, section = table[:begin], table[begin:end]
	}
	var last fb.BlockOffset
	index := fb.GetRootAsTableIndex(section, 0)
	return index.Offsets(&last, index.OffsetsLength()-1) && int(last.Offset()+last.Len()) < len(table)
}
