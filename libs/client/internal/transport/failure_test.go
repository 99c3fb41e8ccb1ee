package transport

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// TestSettle: the end of the connection does not make an earlier attempt of a
// write certain; an answer does.
func TestSettle(t *testing.T) {
	w := Request{Subject: "kv.put.a", Write: true}
	for _, c := range []struct {
		r       Request
		kind    api.Kind
		unknown bool
		want    api.Kind
	}{
		{w, api.KindUnavailable, true, api.KindTimeout},
		{w, api.KindUnavailable, false, api.KindUnavailable},
		{w, api.KindCompareFailed, true, api.KindCompareFailed},
		{w, api.KindUnauthenticated, true, api.KindUnauthenticated},
		{Request{Write: true, Header: nats.Header{api.HeaderToken: {"t"}}}, api.KindUnauthenticated, true, api.KindTimeout},
		{w, api.KindLoginFailed, true, api.KindTimeout},
		{w, api.KindUnknownOperation, true, api.KindTimeout},
		{w, api.KindPermissionDenied, true, api.KindPermissionDenied},
		{Request{}, api.KindUnavailable, true, api.KindUnavailable},
	} {
		if got := settle(&c.r, &api.Error{Kind: c.kind}, c.unknown).Kind; got != c.want {
			t.Errorf("%s, unknown %v: %s, want %s", c.kind, c.unknown, got, c.want)
		}
	}
}
