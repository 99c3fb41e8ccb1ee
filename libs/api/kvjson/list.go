package kvjson

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// ParseList makes a range request of the body of kv.list, which may be empty,
// and the range [key, rangeEnd) that its subject means. With a continue token
// the request is for the next page, at the revision of the first; the other
// options are the body's own. The error is an *api.Error of KindBadRequest.
func ParseList(body, key, rangeEnd []byte) (*kvpb.RangeRequest, error) {
	m := &kvpb.RangeRequest{Key: key, RangeEnd: rangeEnd}
	if len(body) == 0 {
		return m, nil
	}
	r := newReader(body)
	list := &listRequest{RangeRequest: m}
	r.object(list)
	if list.continued && r.err == nil {
		r.turn(m, list.token)
	}
	if err := r.finish(); err != nil {
		return nil, err
	}
	return m, nil
}

// ListAnswer is the answer of kv.list to a request made by ParseList: the page,
// its revision, which stays the same over all pages of a list, and the token
// that continues it where more follows.
func ListAnswer(req *kvpb.RangeRequest, resp *kvpb.RangeResponse) ([]byte, error) {
	list := &listAnswer{RangeResponse: resp, revision: resp.Revision, counted: !req.Folders}
	if req.Revision > 0 {
		list.revision = req.Revision
	}
	if n := len(resp.Kvs); resp.More && n > 0 {
		list.more, list.token = true, continuation(list.revision, resp.Kvs[n-1].Key)
	}
	return marshal(list)
}

type (
	listRequest struct {
		*kvpb.RangeRequest
		token     string
		continued bool
	}
	listAnswer struct {
		*kvpb.RangeResponse
		revision int64
		counted  bool
		more     bool
		token    string
	}
)

// list goes over the fields of kv.list, which has no messages in kv.proto.
func (f fields) list(m proto.Message) bool {
	switch m := m.(type) {
	case *listRequest:
		m.continued = f.string("continue", &m.token, filled) || m.continued
		f.rangeOptions(m.RangeRequest, false)
	case *listAnswer:
		messages(f, "kvs", &m.Kvs, always)
		f.int64("count", &m.Count, m.counted)
		f.int64("revision", &m.revision, always)
		f.bool("more", &m.more, filled)
		f.string("continue", &m.token, filled)
	default:
		return false
	}
	return true
}

// A continue token, in base64url without padding:
//
//	version 1 byte | revision 8 big-endian | last key given
const (
	tokenVersion = 1
	tokenHeader  = 9
)

var tokenEncoding = base64.RawURLEncoding.Strict()

func continuation(revision int64, last []byte) string {
	b := append(make([]byte, 0, tokenHeader+len(last)), tokenVersion)
	b = binary.BigEndian.AppendUint64(b, uint64(revision))
	return tokenEncoding.EncodeToString(append(b, last...))
}

// turn makes m, the request for a first page, one for the page after token.
func (r *reader) turn(m *kvpb.RangeRequest, token string) {
	const mistake = "continue: pass the previous page's token unchanged, on the same subject"
	if len(token) > tokenEncoding.EncodedLen(tokenHeader+api.MaxKeyBytes) || bytes.ContainsAny([]byte(token), "\r\n") {
		r.fail(mistake)
		return
	}
	b, err := tokenEncoding.DecodeString(token)
	if err != nil || len(b) <= tokenHeader || b[0] != tokenVersion {
		r.fail(mistake)
		return
	}
	revision, last := binary.BigEndian.Uint64(b[1:]), b[tokenHeader:]
	switch {
	case revision == 0 || revision > math.MaxInt64,
		bytes.Compare(last, m.Key) < 0,
		!keyspace.Unbounded(m.RangeEnd) && bytes.Compare(last, m.RangeEnd) >= 0:
		r.fail(mistake)
	case m.Revision != 0 && m.Revision != int64(revision):
		r.fail("continue: the list is at revision %d, not %d: omit revision", revision, m.Revision)
	}
	m.Revision, m.Key = int64(revision), successor(last)
}

// successor is the first key after key that can exist.
func successor(key []byte) []byte {
	if len(key) >= api.MaxKeyBytes {
		// No key is longer, so that the next one does not begin with it.
		if end := keyspace.PrefixEnd(key); !keyspace.Unbounded(end) {
			return end
		}
	}
	return append(slices.Clip(key), 0)
}
