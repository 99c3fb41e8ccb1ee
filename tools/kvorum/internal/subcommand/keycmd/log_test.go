package keycmd

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

func TestChangesShowWholeKeysOnATerminal(t *testing.T) {
	log := func(s *subcommand.Session, e client.Event) error { return printLog(s, []client.Event{e}, false, 0) }
	for name, show := range map[string]func(*subcommand.Session, client.Event) error{
		"log":          log,
		"log -o table": func(s *subcommand.Session, e client.Event) error { s.Output = "table"; return log(s, e) },
		"watch":        (*subcommand.Session).PrintEvent,
		"diff":         func(s *subcommand.Session, e client.Event) error { return printChanges(s, changeset.Change{To: &e.KV}) },
	} {
		t.Run(name, func(t *testing.T) {
			for n := range 90 {
				for _, deleted := range []bool{false, true} {
					var out strings.Builder
					kv := client.KeyValue{Key: strings.Repeat("k", n) + "1", Value: []byte(strings.Repeat("v", 100))}
					must.OK(t, show(&subcommand.Session{Out: &out, Width: 80}, client.Event{KV: kv, Delete: deleted}))
					// A preview shows the whole value of a new key.
					if !strings.Contains(out.String(), kv.Key) || (name != "diff" && strings.Contains(out.String(), string(kv.Value))) {
						t.Fatalf("a key of %d bytes:\n%s", len(kv.Key), &out)
					}
				}
			}
		})
	}
}
