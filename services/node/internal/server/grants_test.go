package server

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestPublishedBy(t *testing.T) {
	const newest = 9
	held := &kvpb.Epoch{Term: 2, N: 1}
	for name, c := range map[string]struct {
		request *kvpb.GrantRequest
		want    int64
	}{
		"a new replica":                  {&kvpb.GrantRequest{}, 0},
		"a holder":                       {&kvpb.GrantRequest{Held: held, Published: &kvpb.Position{Revision: 4}}, 4},
		"a holder of an earlier release": {&kvpb.GrantRequest{Held: held}, newest},
	} {
		got := publishedBy(c.request, newest)
		if got.GetRevision() != c.want {
			t.Errorf("%s has published through %v, want revision %d", name, got, c.want)
		}
	}
}
