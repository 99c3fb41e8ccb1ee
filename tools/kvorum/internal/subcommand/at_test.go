package subcommand

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestExplainCompacted(t *testing.T) {
	compacted := &api.Error{Kind: api.KindCompacted, Message: "compacted"}
	purged := &api.Error{Kind: api.KindCompacted, Message: "purged", ModRevision: 2}
	for _, c := range []struct {
		flags string
		err   error
		hint  string
	}{
		{"", compacted, ""},
		{"--revision 2", compacted, "; --at also reads the versions that kvorum retain keeps"},
		{"", purged, " since the list began, so the list is incomplete: repeat it, and redirect it to a file if its reader is slow"},
		{"--revision 2", purged, ""},
		{"--at 2", purged, ""},
	} {
		var reads ReadFlags
		fs := FlagSet()
		reads.Add(fs)
		must.OK(t, fs.Parse(strings.Fields(c.flags)))
		must.Equal(t, ExplainCompacted(fs, c.err).Error(), c.err.Error()+c.hint)
	}
}
