package buckets

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A bucket's config can be any bytes, and its window decides whether a write is applied. So every release of encoding/json must
// read it in the same way. The windows are those of 0.10.0 with Go 1.26.
func TestDuplicateWindowIsStable(t *testing.T) {
	const (
		fallback = 120_000_000_000
		valid    = `"name":"KV_a","duplicate_window":5`
	)
	for config, want := range map[string]int64{
		``:                                     fallback,
		`null`:                                 fallback,
		`[{` + valid + `}]`:                    fallback,
		`{` + valid + `}`:                      5,
		" \t\r\n{" + valid + "}\n":             5,
		`{"name":"KV_A","duplicate_window":5}`: fallback,

		// Names of fields.
		`{"NAME":"KV_a","Duplicate_Window":5}`:           5,
		`{"n\u0061me":"KV_\u0061","duplicate_window":5}`: 5,
		`{"name":"KV_a","duplicatewindow":5}`:            fallback,
		`{"name":"KV_a","duplicate-window":5}`:           fallback,
		`{"name":"KV_a","dupl\u0130cate_window":5}`:      fallback,

		// Repeated fields.
		`{` + valid + `,"duplicate_window":6}`:    6,
		`{` + valid + `,"DUPLICATE_WINDOW":6}`:    6,
		`{` + valid + `,"duplicate_window":null}`: 5,
		`{` + valid + `,"name":null}`:             5,
		`{` + valid + `,"name":"KV_b"}`:           fallback,
		`{"duplicate_window":"6",` + valid + `}`:  fallback,

		// Numbers.
		`{"name":"KV_a","duplicate_window":9223372036854775807}`: 1<<63 - 1,
		`{"name":"KV_a","duplicate_window":9223372036854775808}`: fallback,
		`{"name":"KV_a","duplicate_window":0}`:                   fallback,
		`{"name":"KV_a","duplicate_window":-5}`:                  fallback,
		`{"name":"KV_a","duplicate_window":5.0}`:                 fallback,
		`{"name":"KV_a","duplicate_window":5e3}`:                 fallback,
		`{"name":"KV_a","duplicate_window":05}`:                  fallback,
		`{"name":"KV_a","duplicate_window":"5"}`:                 fallback,

		// Other fields. The last one is about as deep as the size of a config allows.
		`{` + valid + `,"x":{"name":1,"name":1e999}}`:                                       5,
		`{` + valid + ",\"\xff\":\"\xff\"}":                                                 5,
		`{` + valid + `,"\ud800":"\udc00"}`:                                                 5,
		`{` + valid + `,"x":` + strings.Repeat("[", 8170) + strings.Repeat("]", 8170) + `}`: 5,

		// Invalid JSON.
		`{` + valid:                    fallback,
		`{` + valid + `,}`:             fallback,
		`{` + valid + `}{}`:            fallback,
		`{` + valid + `,"x":"\'"}`:     fallback,
		`{` + valid + ",\"x\":\"\t\"}": fallback,
		"\ufeff{" + valid + `}`:        fallback,
	} {
		b := &kvpb.Bucket{Name: "a", Settings: &kvpb.BucketSettings{Config: []byte(config)}}
		if got := duplicateWindow(b); got != want {
			t.Errorf("%.80q: the window is %d, want %d", config, got, want)
		}
	}
}
