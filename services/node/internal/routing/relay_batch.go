package routing

import (
	"bytes"
	"slices"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var errBatchReply = api.Errorf(api.KindTimeout, "the reply does not fit into the batch's reply: repeat the request by itself")

// partialBatch is the progress of a batch that a leader has carried out in part before it handed over.
type partialBatch struct {
	answered []byte // a kvpb.Batch with the answers to the first parts; nil if there are none
	left     int    // the number of the other parts
}

// take classifies the answer to a batch. If its last parts were refused for lack of a leader, take leaves only those in the request
// and in the answer. A refused part that precedes a successful one is not repeated, because that would change their order.
func (b *partialBatch) take(request, answer *RelayRecord) resend.Outcome {
	var asked, got kvpb.Batch
	if !bytes.Contains(answer.Data, []byte(api.KindNoLeader)) || request.Header.Get(api.HeaderContentType) != api.ContentProtobuf ||
		proto.Unmarshal(request.Data, &asked) != nil || proto.Unmarshal(answer.Data, &got) != nil || len(asked.Parts) != len(got.Parts) {
		return resend.Succeeded
	}
	done := len(got.Parts)
	for done > 0 && nats.Header(got.Parts[done-1].Header()).Get(api.HeaderError) == string(api.KindNoLeader) {
		done--
	}
	switch done {
	case len(got.Parts):
		return resend.Succeeded
	case 0:
		return resend.Deferred
	}
	b.answered, b.left = append(b.answered, encodeParts(got.Parts[:done])...), len(got.Parts)-done
	request.Data, answer.Data = encodeParts(asked.Parts[done:]), encodeParts(got.Parts[done:])
	return resend.PartlyDeferred
}

// complete returns the reply to the whole batch, of at most limit bytes. rest is the reply to the parts that were left, or an error.
func (b *partialBatch) complete(rest *nats.Msg, limit int) *nats.Msg {
	e := api.ParseError(rest.Header, rest.Data)
	if e == nil && api.MessageBytes(rest.Header, rest.Data)+len(b.answered) > limit {
		e = errBatchReply
	}
	if e != nil { // the leader has left room for an error in place of each answer
		refused := slices.Repeat([]*kvpb.BatchPart{kvpb.NewBatchPart("", e.Header(), e.Body())}, b.left)
		rest = &nats.Msg{Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: encodeParts(refused)}
	}
	rest.Data = slices.Concat(b.answered, rest.Data) // protobuf appends the elements of a repeated field
	return rest
}

func encodeParts(parts []*kvpb.BatchPart) []byte {
	data, _ := proto.Marshal(&kvpb.Batch{Parts: parts}) // cannot fail: the parts were decoded, or have the text of an error
	return data
}
