package console

import (
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

// version is what a revision made of a key.
type version struct {
	client.KeyValue // without a value if Deleted
	Revision        int64
	Deleted         bool
	Expired         bool
	Shown           display.Preview
}

// content is what to compare; nil for a deletion.
func (v version) content() []byte {
	if v.Deleted {
		return nil
	}
	return display.Content(v.KeyValue)
}

// Whole is the value as its page shows it.
func (v version) Whole() display.View { return display.Show(v.Key, v.Value).View() }

// keyHistory is what a key was, the newest first.
type keyHistory struct {
	Versions  []version
	Next      int64 // revision to continue from, 0 at the end
	Compacted bool  // older versions may have been compacted
}
