package leaseinfo

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// threePages answers with the keys a, b and c, one a page. The store's revision rises with every request, and the
// requests for the page after a fail with these errors first.
func threePages(t *testing.T, failures ...api.Kind) Call {
	var revision, first int64
	return func(req *kvpb.LeaseInfoRequest, resp *kvpb.LeaseInfoResponse) error {
		revision++
		switch {
		case !req.Paged:
			return api.Errorf(api.KindTooLarge, "unpaged")
		case len(req.After) == 0:
			first = revision
		case req.Revision != first:
			t.Errorf("a page is of revision %d, and the first of %d", req.Revision, first)
		case len(failures) > 0:
			kind := failures[0]
			failures = failures[1:]
			return api.Errorf(kind, "failure")
		}
		key := map[string]string{"": "a", "a": "b", "b": "c"}[string(req.After)]
		proto.Merge(resp, &kvpb.LeaseInfoResponse{Revision: revision, Keys: [][]byte{[]byte(key)}, More: key != "c"})
		return nil
	}
}

func TestRead(t *testing.T) {
	for name, c := range map[string]struct {
		failures []api.Kind
		maxBytes int
		want     string
	}{
		"all pages":           {nil, 3, "[a b c] at 2"},
		"after a compaction":  {[]api.Kind{api.KindCompacted}, 3, "[a b c] at 4"},
		"endless compactions": {[]api.Kind{api.KindCompacted, api.KindCompacted, api.KindCompacted}, 3, "compacted"},
		"the lease ends":      {[]api.Kind{api.KindLeaseNotFound}, 3, "lease_not_found"},
		"too many bytes":      {nil, 2, "too_large"},
	} {
		resp, err := Read(threePages(t, c.failures...), 7, true, c.maxBytes)
		got := fmt.Sprintf("%s at %d", resp.GetKeys(), resp.GetRevision())
		if err != nil {
			got = string(api.KindOf(err))
		}
		if got != c.want || resp.GetMore() {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
