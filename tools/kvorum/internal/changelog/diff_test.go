package changelog

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/aymanbagabas/go-udiff"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

func preview(from, to *client.KeyValue, width int) string {
	return strings.Join(Preview(changeset.Change{From: from, To: to}, width), "\n")
}

func TestPreview(t *testing.T) {
	const files = "--- /k\n+++ /k\n"
	long, context := strings.Repeat("x", 100), strings.Repeat("x", contextBytes)
	for name, c := range map[string]struct {
		from, to       *client.KeyValue
		pipe, terminal string // terminal is "" if it is the same
	}{
		"a setting":          {was("1"), was("2"), "- /k 1\n+ /k 2", ""},
		"a new key":          {nil, was(""), `+ /k ""`, ""},
		"a long new value":   {nil, was(long), "+ /k " + long, ""},
		"a final line break": {was("1"), was("1\n"), "- /k 1\n+ /k \"1\\n\"", ""},
		"a final space":      {was("1"), was("1 "), "- /k 1\n+ /k \"1 \"", ""},
		"quotes":             {was(`"1 "`), was("1 "), `- /k "\"1 \""` + "\n" + `+ /k "1 "`, ""},
		"a long value":       {was(long + "1"), was(long + "2"), "- /k " + long + "1\n+ /k " + long + "2", "- /k …" + context + "1\n+ /k …" + context + "2"},
		"a file":             {was("1\n2\n3\n4\n5\n6\n"), was("1\n2\n3\n4\nfive\n6\n"), files + "@@ -2,5 +2,5 @@\n 2\n 3\n 4\n-5\n+five\n 6\n", ""},
		"a deleted file":     {was("1\n2"), nil, "--- /k\n+++ /dev/null\n@@ -1,2 +0,0 @@\n-1\n-2\n", ""},
		"the end of a file":  {was("1\n2\n"), was("1\n2"), files + "@@ -1,2 +1,2 @@\n 1\n-2\n+2\n\\ No newline at end of file\n", ""},
		"a line ending":      {was("1\n2\n"), was("1\n2\r\n"), files + "@@ -1,2 +1,2 @@\n 1\n-2\n+\"2\\r\"\n", ""},
		"a file with CRLF":   {was("1\r\n2\r\n"), was("1\r\n3\r\n"), files + "@@ -1,2 +1,2 @@\n 1\n-2\n+3\n", ""},
		"a tab":              {was("\t1\n\t2\n"), was("\t1\n       2\n"), files + "@@ -1,2 +1,2 @@\n \t1\n-\"\\t2\"\n+       2\n", ""},
		"control characters": {was("1\n2\n"), was("1\n2\x1b[2K\u200b\n"), files + "@@ -1,2 +1,2 @@\n 1\n-2\n+\"2\\x1b[2K\\u200b\"\n", ""},
		"a combining accent": {was("caf\u00e9"), was("cafe\u0301"), "- /k caf\u00e9\n" + `+ /k "cafe\u0301"`, ""},
		"a filler":           {was("1\n2\n"), was("1\n2\u3164\ufe0f\n"), files + "@@ -1,2 +1,2 @@\n 1\n-2\n" + `+"2\u3164\ufe0f"` + "\n", ""},
		"a long line": {
			was("a\n" + long + "1" + long), was("a\n" + long + "2" + long),
			files + "@@ -1,2 +1,2 @@\n a\n-" + long + "1" + long + "\n+" + long + "2" + long + "\n",
			files + "@@ -1,2 +1,2 @@\n a\n-…" + context + "1" + context + "…\n+…" + context + "2" + context + "…\n",
		},
		"binary": {
			was("\x00\n\n"), was(strings.Repeat("\x00", 512)),
			`- /k "\x00\n\n"` + "\n+ /k (binary, 512 bytes, SHA-256 076a27c79e5ace2a3d47f9dd2e83e4ff6ea8872b3c2218f66c92b89b55f36560)", "",
		},
		"only the TTL": {&client.KeyValue{Key: "/k", Value: []byte("1"), TTL: time.Minute}, was("1"), "~ /k had a TTL of 1m0s, and gets no lease or TTL", ""},
	} {
		t.Run(name, func(t *testing.T) {
			must.Equal(t, preview(c.from, c.to, 0), c.pipe)
			if c.terminal == "" {
				c.terminal = c.pipe
			}
			must.Equal(t, preview(c.from, c.to, 80), c.terminal)
		})
	}
}

// Two different new values never have the same preview, so a reviewer can tell what a plan writes.
func TestPreviewDeterminesTheValue(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 0))
	pieces := []string{"a", " ", "\t", "\n", "\r\n", `"`, `\n`, `\t`, "\x1b"}
	for _, width := range []int{0, 80} {
		for _, before := range []string{"a", "a\na\n", "a\r\na\r\n"} {
			values := map[string]string{}
			for range 5000 {
				var after string
				for range random.IntN(6) {
					after += pieces[random.IntN(len(pieces))]
				}
				shown := preview(was(before), was(after), width)
				if other, seen := values[shown]; seen && other != after {
					t.Fatalf("from %q, both %q and %q are shown as\n%s", before, other, after, shown)
				}
				values[shown] = after
			}
		}
	}
}

func TestUnifiedIsTheStandardFormat(t *testing.T) {
	var before, after string
	for i := range 60 {
		before += fmt.Sprintln(i)
		switch i {
		case 0, 30:
		case 7, 15, 59:
			after += fmt.Sprintln("new", i)
		default:
			after += fmt.Sprintln(i)
		}
	}
	must.Equal(t, strings.Join(unified("a", "b", []byte(before), []byte(after), style{}), "\n")+"\n", udiff.Unified("a", "b", before, after))
}
