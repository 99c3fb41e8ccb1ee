package backuppages

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestOrderOfPages(t *testing.T) {
	const (
		base   = `revision: 5 count: 1 kvs {key: "a" create_revision: 2 mod_revision: 3 version: 2 lease: 7};`
		put    = `kv {key: "a" create_revision: 2 mod_revision: 6 version: 3}`
		remove = `type: DELETE kv {key: "a" mod_revision: 6}`
	)
	for pages, want := range map[string]string{
		base + `revision: 6 events {last: true ` + put + `}`:                               "",
		base + `revision: 6 events {last: true ` + remove + `} entries {lease {id: 7}}`:    "",
		base + `revision: 5 entries {lease {id: 7}}`:                                       "does not delete its keys",
		base + `revision: 6 events {` + put + `}`:                                          "only a part of revision 6",
		base + `revision: 6 events {` + put + `} events {last: true ` + remove + `}`:       "",
		base + `revision: 6 events {` + put + `} events {last: true ` + put + `}`:          "twice",
		base + `revision: 6 events {last: true ` + strings.Replace(put, "3", "4", 1) + `}`: "does not match",
		base + `revision: 7`:          "missing",
		base + `revision: 5 count: 2`: "expected 2",
		base + base:                   "out of order",
	} {
		r := NewRestore(&Fingerprints{}, RestoreRules{Check: func(*command.Command) error { return nil }})
		var err error
		for text := range strings.SplitSeq(strings.TrimSuffix(pages, ";"), ";") {
			page := &kvpb.BackupPage{}
			must.OK(t, prototext.Unmarshal([]byte(text), page))
			err = cmp.Or(err, r.Add(page))
		}
		if err = cmp.Or(err, r.Complete()); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", pages, err, want)
		}
	}
}
