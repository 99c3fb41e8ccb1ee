package bucket

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestCheck(t *testing.T) {
	const ok, bad, badKey, large = "", api.KindBadRequest, api.KindBadKey, api.KindTooLarge
	long := func(n int) string { return strings.Repeat("x", n) }
	for request, cases := range map[proto.Message]map[string]api.Kind{
		&kvpb.BucketSetRequest{}: {
			`name: "A-z_0"`: ok, ``: bad, `name: "a/b"`: bad, `name: "a.b"`: bad, `name: "*"`: bad, `name: "` + long(256) + `"`: bad,
			`name: "a" settings {history: 64}`: ok, `name: "a" settings {history: 65}`: bad, `name: "a" settings {history: -1}`: bad,
			`name: "a" settings {ttl_millis: 99}`: bad, `name: "a" settings {marker_millis: -1}`: bad,
			`name: "a" settings {expiry_marker_millis: 9000000000001}`: bad, `name: "a" settings {max_value_bytes: -1}`: bad,
			`name: "a" settings {config: "` + long(api.MaxBucketConfigBytes+1) + `"}`: large,
		},
		&kvpb.BucketWriteRequest{}: {
			`key: "/a/k" ttl_millis: -1`: ok, ``: badKey, `key: "/a"`: badKey, `key: "a/k"`: badKey, `key: "//k"`: badKey,
			`key: "/a/` + long(api.MaxKeyBytes) + `"`: badKey, `key: "/a/k" value: "` + long(api.MaxRequestBytes) + `"`: large,
			`key: "/a/k" operation: 3`: bad, `key: "/a/k" operation: DELETE value: "v"`: bad, `key: "/a/k" operation: PURGE ttl_millis: -1`: bad,
			`key: "/a/k" expected_revision: -1`: bad, `key: "/a/k" header_bytes: -1`: bad, `key: "/a/k" ttl_millis: 1`: bad,
		},
		&kvpb.BucketGetRequest{}: {
			`bucket: "a" revision: 1`: ok, `bucket: "a"`: bad, `bucket: "a" key: "/b/k"`: badKey, `bucket: "a" key: "/a/k" revision: -1`: bad,
		},
		&kvpb.BucketEntriesRequest{}: {
			`bucket: "a" filters: "/a/>"`: ok, `bucket: "a" filters: "/*/k"`: badKey, `bucket: "a" filters: ""`: badKey, `bucket: "a" after {sub: -1}`: bad,
			`bucket: "a" ` + strings.Repeat(`filters: "/a/k" `, api.MaxBucketFilters+1):          large,
			`bucket: "a" ` + strings.Repeat(`filters: "/a/`+strings.Repeat("k", 4000)+`" `, 300): large,
		},
		&kvpb.BucketPurgeRequest{}: {
			`bucket: "a" keep: 1`: ok, `bucket: "a" keep: 1 before: 1`: bad, `bucket: "a" filter: "/>"`: badKey, `bucket: "a" to: "/b/"`: bad,
		},
		&kvpb.BucketDeleteRequest{}: {`bucket: "a" from: "/a/k"`: ok, `bucket: "a" from: "/"`: bad, ``: bad},
		&kvpb.BucketListRequest{}:   {``: ok, `offset: -1`: bad, `limit: -1`: bad},
		&kvpb.BucketInfoRequest{}:   {`name: "a"`: ok, ``: bad},
	} {
		for text, want := range cases {
			must.OK(t, prototext.Unmarshal([]byte(text), request))
			if e := Check(request); (e == nil) != (want == ok) || e != nil && e.Kind != want {
				t.Errorf("%T %.80s: %v, want %q", request, text, e, want)
			}
		}
	}
}
