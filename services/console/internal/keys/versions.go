package keys

import (
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// version is the state of a key after one revision.
type version struct {
	client.KeyValue // without a value if Deleted
	Revision        int64
	Deleted         bool
	Expired         bool
	Purged          bool // a put whose value was purged
	Shown           display.Preview
}

// content returns the value for display.Compare, or nil for a deletion.
func (v version) content() []byte {
	if v.Deleted {
		return nil
	}
	return display.Content(v.KeyValue)
}

// Whole returns the full value, formatted as on the key's page.
func (v version) Whole() display.View { return display.Show(v.Key, v.Value).View() }

// keyHistory is a page of a key's versions, the newest first.
type keyHistory struct {
	Versions  []version
	Next      int64 // revision to continue from, 0 at the end
	Compacted bool  // older versions may have been compacted
}
