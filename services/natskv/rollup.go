package natskv

import (
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
)

// rollup serves the purge of a key with wildcards. That takes several requests to the store, and the connection's later writes
// wait until they are done. answer is called with the result of writing the purge marker. rollup does not block.
func (r *request) rollup(to backend.Request, marker *kvpb.BucketWriteRequest, pattern string, answer func(*nats.Msg, error)) error {
	if marker.ExpectedRevision != nil { // JetStream compares it with all matching keys, but the store only with the marker's key.
		return jsapi.BadRequest.Unsupported("an expected revision in a purge with wildcards")
	}
	if err := r.admitSlow(); err != nil {
		return err
	}
	marker = proto.CloneOf(marker)
	done := func(reply *nats.Msg, err error) {
		r.slow.Add(r.sender, -1)
		answer(reply, err)
	}
	r.store.Exclusively(to, proto.Size(marker), func(to backend.Request) (*nats.Msg, error) { return r.markAndPurge(to, marker, pattern) }, done)
	return nil
}

// markAndPurge writes a purge marker, and then removes the entries that match a pattern and were written before the marker.
func (r *request) markAndPurge(to backend.Request, marker *kvpb.BucketWriteRequest, pattern string) (reply *nats.Msg, err error) {
	// Check the permission first, with a trial purge. No entry precedes revision 1, so the trial removes nothing, but it is
	// refused if the real purge would be.
	purge := &kvpb.BucketPurgeRequest{Bucket: r.bucket, Filter: []byte(pattern), Before: 1}
	if err := r.step(api.SubjectBucketPurge, false, purge, new(kvpb.BucketPurgeResponse)); err != nil {
		return nil, err
	}
	var written kvpb.BucketWriteResponse
	err = r.throttled(func() (err error) {
		reply, err = r.store.Do(r.ctx, to, marker)
		return backend.Decode(reply, err, &written)
	})
	if err != nil {
		return nil, err
	}
	purge.Before = written.Revision
	_, err = r.purgeInTurn(purge, true, written.Revision)
	if err != nil && api.KindOf(err) != api.KindPermissionDenied { // repeating a denied purge would not help
		err = jsapi.Unavailable.Errorf("the purge is incomplete, and may have taken effect in part: %v", err)
	}
	return reply, err
}
