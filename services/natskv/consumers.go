package natskv

import (
	"strings"

	"github.com/kvorum/kvorum/internal/natskv/jsapi"
	"github.com/kvorum/kvorum/services/natskv/internal/consumer"
)

// consumerID reads the name after the stream. A filter may follow it, which the body repeats.
func (r *request) consumerID() consumer.ID {
	name, _, _ := strings.Cut(r.rest, ".")
	return consumer.ID{Account: r.account, Bucket: r.bucket, Name: name}
}

func (r *request) createConsumer(body []byte) error {
	return r.consumers.Create(r.consumerID(), r.reply, body, func(info *jsapi.ConsumerInfo, err error) {
		if err == nil {
			info.Type = r.responseType()
		}
		r.respond(info, err)
	})
}

func (r *request) consumerInfo([]byte) error {
	return r.consumers.Info(r.consumerID(), func(info *jsapi.ConsumerInfo) {
		info.Type = r.responseType()
		r.respond(info, nil)
	})
}

func (r *request) deleteConsumer([]byte) error {
	r.consumers.Delete(r.consumerID())
	r.respond(jsapi.Success{Type: r.responseType(), Success: true}, nil)
	return nil
}

func (r *request) pull(body []byte) error {
	if refusal := r.consumers.Pull(r.consumerID(), r.reply, body); refusal != nil {
		r.Metrics.answered(r.op, jsapi.BadRequest.Errorf("refused"))
		r.send(refusal, nil)
		return nil
	}
	r.Metrics.answered(r.op, nil)
	return nil
}
