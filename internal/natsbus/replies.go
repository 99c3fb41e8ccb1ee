package natsbus

import (
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
)

// WithValidReply wraps a handler so that it gets only requests that pass CheckReply.
func WithValidReply(h nats.MsgHandler) nats.MsgHandler {
	return func(m *nats.Msg) {
		if CheckReply(m.Reply) == nil {
			h(m)
		}
	}
}

// primeReplies sends one request through a NATS service import before any client can, to avoid a race in nats-server. On its
// first imported request, nats-server hands out the reply prefix before it subscribes to that prefix, so a concurrent request
// could lose its reply.
func (b *ClientBus) primeReplies() error {
	const subject = "$SRV.PRIME" // nothing answers it
	kv, err := b.server.NATS.LookupAccount(accounts.KV)
	if err != nil {
		return err
	}
	feed, err := b.server.NATS.LookupAccount(accounts.Feed)
	if err != nil {
		return err
	}
	if err := feed.AddServiceImport(kv, subject, subject); err != nil {
		return err
	}
	nc, err := b.server.Connect(accounts.UserInternal, b.cfg.Name+" primer")
	if err != nil {
		return err
	}
	defer nc.Close()
	if err := nc.PublishRequest(subject, nc.NewInbox(), nil); err != nil {
		return err
	}
	return nc.Flush()
}

// CheckReply returns a bad_request error if a client has chosen a reserved subject as its reply subject. Such a request must be
// dropped before the request's subject is examined. The reason is that with a reply subject below $JS.ACK, a leaf node can also
// choose the request subject that subscribers see.
func CheckReply(subject string) error { return accounts.CheckReply(subject) }

// CheckInboxPrefix validates an element of ClientConfig.InboxPrefixes.
func CheckInboxPrefix(prefix string) error { return accounts.CheckInboxPrefix(prefix) }
