package natskv

import (
	"strings"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/services/natskv/internal/consumer"
)

// namesPage is how many names a page of CONSUMER.NAMES has.
const namesPage = 1024

// consumerID returns the consumer that the subject names after the stream. It ignores a filter after the name, because the body
// has the filter too.
func (r *request) consumerID() consumer.ID {
	name, _, _ := strings.Cut(r.rest, ".")
	return consumer.ID{Account: r.account, Bucket: r.bucket, Name: name}
}

func (r *request) createConsumer(body []byte) error {
	return r.consumers.Create(r.consumerID(), r.sender, r.reply, body, func(info *jsapi.ConsumerInfo, err error) {
		if err == nil {
			info.Type = r.responseType()
		}
		r.respond(info, err)
	})
}

func (r *request) consumerInfo([]byte) error {
	return r.consumers.Info(r.consumerID(), r.sender, func(info *jsapi.ConsumerInfo) {
		info.Type = r.responseType()
		r.respond(info, nil)
	})
}

func (r *request) deleteConsumer([]byte) error {
	if err := r.consumers.Delete(r.consumerID()); err != nil {
		return err
	}
	r.respond(jsapi.Success{Type: r.responseType(), Success: true}, nil)
	return nil
}

func (r *request) pull(body []byte) error {
	if refusal := r.consumers.Pull(r.consumerID(), r.sender, r.reply, body); refusal != nil {
		r.Metrics.answered(r.op, jsapi.BadRequest.Errorf("refused"))
		r.send(refusal, nil)
		return nil
	}
	r.Metrics.answered(r.op, nil)
	return nil
}

func (r *request) consumerNames(body []byte) (any, error) {
	var ask struct {
		Offset int64 `json:"offset"`
	}
	if err := jsapi.Decode(body, &ask, jsapi.BadRequest); err != nil {
		return nil, err
	}
	if _, err := r.bucketInfo(nil); err != nil {
		return nil, err
	}
	names := r.consumers.Names(r.account, r.bucket)
	page := jsapi.Page{Type: r.responseType(), Total: int64(len(names)), Offset: max(0, ask.Offset), Limit: namesPage}
	names = names[min(page.Offset, page.Total):]
	return struct {
		jsapi.Page
		Consumers []string `json:"consumers"`
	}{page, names[:min(len(names), namesPage)]}, nil
}

// acknowledge handles the acknowledgement of a delivery. It sends no reply if the consumer does not exist, because clients treat
// any reply as success.
func (r *request) acknowledge(delivery string, body []byte) {
	a, ok := jsapi.ParseAck(delivery, body)
	r.op, r.bucket, r.rest = opAck, a.Bucket, a.Consumer
	switch {
	case !ok || !r.consumers.Ack(r.account, a):
		r.Metrics.answered(r.op, jsapi.ConsumerNotFound.Errorf("consumer not found"))
	case a.Kind == jsapi.AckNext && r.reply != "":
		_ = r.pull(a.Pull) // pull sends its own refusals, and never returns an error
	default:
		r.succeed(nil, nil)
	}
}
