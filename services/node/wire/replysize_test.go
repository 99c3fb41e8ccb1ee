package wire

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The next page begins before the last position, so a page must have all events of that.
func TestVersionsAreNotCutWithinAPosition(t *testing.T) {
	page := &kvpb.VersionsResponse{Truncated: true}
	for _, revision := range []int64{9, 7, 7, 7, 7, 3} {
		page.Events = append(page.Events, &kvpb.Event{Kv: &kvpb.KeyValue{ModRevision: revision}})
	}
	if !shorten(page, 0.7) || len(page.Events) != 5 || !page.More || page.Truncated {
		t.Errorf("shortened to %v", page)
	}
	page.Events = page.Events[1:]
	if shorten(page, 0.5) {
		t.Errorf("shortened to %v", page)
	}
}
