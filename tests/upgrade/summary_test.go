package upgrade

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// Table summaries have no data format of their own, so the previous release must read and verify tables with them.
func TestRollbackWithSummaries(t *testing.T) {
	released := harness.PreviousRelease(t)
	const keys = 200
	key := func(i int) string { return fmt.Sprintf("/large/%03d", i) }
	value := func(i int) []byte { return bytes.Repeat([]byte(key(i)), 2000) }
	c := harness.StartFrom(t, released, harness.Options{})
	node, l := c.Nodes[0], &load{t: t, c: c}
	upgradeMajority(c)
	cl := c.ClientOf(0)
	for i := range keys {
		c.AwaitPut("a put", cl, key(i), value(i))
	}
	must.OK(t, must.Err(cl.Compact(t.Context(), l.revision(cl, 0), true)))
	must.OK(t, must.Err(cl.Defragment(t.Context(), node.Name)))
	node.Terminate()
	harness.RestartFrom(released, c.Nodes[1])
	tables, err := filepath.Glob(filepath.Join(node.Flag("--data-dir"), "state-*", "*.sst"))
	if !slices.ContainsFunc(tables, func(path string) bool { return hasSummary(must.ReadFile(t, path)) }) {
		t.Fatalf("none of %d tables has a summary: %v", len(tables), err)
	}

	node.From(released)
	node.With("--scrub-interval", "1s")
	node.Start()
	cl = c.ClientOf(0)
	l.revision(cl, 0)
	for i := range keys {
		if kv, err := cl.Get(t.Context(), key(i)); err != nil || !bytes.Equal(kv.Value, value(i)) {
			t.Fatalf("%s has another value: %v", key(i), err)
		}
	}
	node.AwaitLog("the scrub is done")
	if strings.Contains(node.Log(), "rebuilding") {
		t.Error("the node was rebuilt")
	}
}

// hasSummary reports whether a table has a second index, with a valid checksum, before its own.
func hasSummary(table []byte) bool {
	var sections [5][]byte // from the end: checksum and index, the summary's checksum, and its checksum and index
	for i := range sections {
		end := len(table) - 4
		begin := end - int(binary.BigEndian.Uint32(table[end:]))
		if begin < 4 {
			return false
		}
		table, sections[i] = table[:begin], table[begin:end]
	}
	sum := crc32.Checksum(sections[4], crc32.MakeTable(crc32.Castagnoli))
	return bytes.HasSuffix(sections[3], binary.AppendUvarint(nil, uint64(sum))) && sum != 0
}
