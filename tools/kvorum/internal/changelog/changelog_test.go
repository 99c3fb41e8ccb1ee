package changelog

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

func put(value string, prev *client.KeyValue) client.Event {
	return client.Event{KV: client.KeyValue{Key: "/k", Value: []byte(value), CreateRevision: 2, ModRevision: 5}, Prev: prev, Position: api.Position{Revision: 5}}
}

func was(value string) *client.KeyValue {
	return &client.KeyValue{Key: "/k", Value: []byte(value), ModRevision: 3}
}

func TestPatch(t *testing.T) {
	created, deleted := put("a", nil), put("", was("a"))
	created.KV.CreateRevision, deleted.Delete, deleted.KV.CreateRevision = 5, true, 0
	expiring := put("a", was("a"))
	expiring.KV.TTL = time.Minute
	const files = "--- /k\trevision 3\n+++ /k\trevision 5\n"
	for want, e := range map[string]client.Event{
		"put /k\n" + files + "@@ -1 +1 @@\n-a\n+b\n":                                                              put("b", was("a")),
		"put /k\n" + files + "@@ -1 +1 @@\n-a\n+a\n\\ No newline at end of file\n":                                put("a", was("a\n")),
		"put /k\n--- /dev/null\n+++ /k\trevision 5\n@@ -0,0 +1 @@\n+a\n":                                          created,
		"delete /k\n--- /k\trevision 3\n+++ /dev/null\n@@ -1 +0,0 @@\n-a\n":                                       deleted,
		"put /k\n~ /k had no lease or TTL, and gets a TTL of 1m0s\nThe value is unchanged.\n":                     expiring,
		"put /k\nThe value is unchanged.\n":                                                                       put("a", was("a")),
		"put /k\nBinary value: 1 bytes before, 2 after.\nBefore: a\nAfter:  \"\\x00\\xff\"\n":                     put("\x00\xff", was("a")),
		"put /k\nThe previous value is no longer stored.\n--- /dev/null\n+++ /k\trevision 5\n@@ -0,0 +1 @@\n+b\n": put("b", nil),
	} {
		if got := Patch(e, 0); got != "revision 5: "+want {
			t.Errorf("got:\n%swant:\nrevision 5: %s", got, want)
		}
	}
}

// Authors and notes cannot add lines or cells, nor send commands to a terminal.
func TestTextStaysText(t *testing.T) {
	e := put("a", was("a"))
	e.KV.Author, e.KV.Note = "eve\x1b[2J", "x\nrevision 9:\ty\u202e"
	for name, c := range map[string]struct {
		text        string
		lines, tabs int
	}{"title": {Title(e), 0, 0}, "row": {Row(e, func([]byte) string { return "" }), 0, 6}, "patch": {Patch(e, 0), 4, 0}} {
		if strings.Count(c.text, "\n") != c.lines || strings.Count(c.text, "\t") != c.tabs || strings.ContainsAny(c.text, "\x1b\u202e") || !strings.Contains(c.text, "eve") {
			t.Errorf("%s: %q", name, c.text)
		}
	}
}
