package bootstrap

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// A node whose data is damaged stops before it notes that, which a failing disk
// may take long to do.
func TestStopsBeforeItNotes(t *testing.T) {
	for _, c := range []struct {
		err  error
		want []string
	}{
		{store.ErrCorrupt, []string{"stop", "note"}},
		{syscall.EIO, []string{"stop"}},
		{nil, []string{"stop"}},
	} {
		var happened []string
		stop := func(error) { happened = append(happened, "stop") }
		note := func(string) error { happened = append(happened, "note"); return syscall.EIO }
		StopThenNote(stop, note, slog.New(slog.DiscardHandler))(c.err)
		if !slices.Equal(happened, c.want) {
			t.Errorf("%v: %v, want %v", c.err, happened, c.want)
		}
	}
}

// A node with nobody to copy its data from says where it is and what to do.
func TestNoSource(t *testing.T) {
	dir := t.TempDir()
	d := &damagedNode{view: cluster.NewView(cluster.Options{DataDir: dir, Name: "a", Peers: []cluster.Peer{{Name: "a", Address: "h:1"}, {Name: "b", Address: "h:2"}, {Name: "c", Address: "h:3"}}}), reason: store.ErrCorrupt}
	err := d.noSource("nobody answers")
	for _, says := range []string{dir, "nobody answers", "start the other members", "its files were not changed", "checksum"} {
		if !errors.Is(err, store.ErrCorrupt) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q is not in: %v", says, err)
		}
	}
	if strings.Contains(err.Error(), "remove") {
		t.Errorf("nothing is noted, but: %v", err)
	}
}
