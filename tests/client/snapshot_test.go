package client

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// All pages of a snapshot are read at the revision of the first, although the store moves on.
func TestSnapshotOfSeveralPages(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	b.serve(api.SubjectRange, func(_ int, m *nats.Msg) *nats.Msg {
		switch r := reads(t, m, &kvpb.RangeRequest{}); {
		case string(r.Key) == "/" && r.Revision == 0:
			return answers(&kvpb.RangeResponse{Revision: 5, Kvs: []*kvpb.KeyValue{{Key: []byte("/a")}}, More: true})
		case string(r.Key) == "/a\x00" && r.Revision == 5:
			return answers(&kvpb.RangeResponse{Revision: 6, Kvs: []*kvpb.KeyValue{{Key: []byte("/b")}}})
		}
		return fails(api.KindBadRequest)
	})
	s, err := b.client().Snapshot(deadline(t), client.Prefix("/"))
	must.OK(t, err)
	if s.Len() != 2 || s.Revision() != 5 {
		t.Errorf("%d keys at revision %d", s.Len(), s.Revision())
	}
}
