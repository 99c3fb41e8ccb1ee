package server

import (
	"cmp"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// nodeHeaderBytes is the room for the headers that are added to an answer after request.fit has checked its size: Kv-Node,
// Kv-Term, Kv-Cluster-Uid, and the headers that tellFloor adds. The node's name is counted separately.
const nodeHeaderBytes = 224

// fit replaces an answer with an error if the answer is too large for the network path to the client, because an oversized
// message would close a leaf link. Handlers already shorten the results that they can, so fit mostly shortens long error
// messages.
func (r *request) fit(a wire.Answer, err error) (wire.Answer, error) {
	limit := max(cmp.Or(r.replyLimit, api.MaxPayloadBytes), r.largeLimit)
	room := limit - nodeHeaderBytes - 3*len(r.server.Data.Name) // any byte of the name may be escaped
	if err != nil {
		room = min(room, api.MaxErrorBytes)
	}
	size := api.MessageBytes(a.Header, a.Body)
	if size <= room {
		return a, err
	}
	e := api.ParseError(a.Header, a.Body)
	switch {
	case e != nil:
	case r.Parsed != nil && r.Parsed.Operation.Leader: // too_large would tell the client that its write was not applied
		e = api.Errorf(api.KindTimeout, "the reply takes %d bytes, but its path carries at most %d: repeat the request by itself, with the same %s", size, limit, api.HeaderMsgID)
	default:
		e = api.ErrReplyTooLarge(size, limit)
	}
	return wire.ErrorAnswer(e.Shortened(room))
}

// checkReplyMin refuses a batch whose client needs a larger reply than the path to that client can carry.
func (r *request) checkReplyMin() error {
	if need := api.ReplyMinBytes(r.Msg.Header); r.replyLimit != 0 && need > r.replyLimit {
		return api.Errorf(api.KindTooLarge, "%s is %d, but the reply's path carries at most %d bytes: send the requests one by one", api.HeaderReplyMinBytes, need, r.replyLimit)
	}
	return nil
}
