package natsbus

import (
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
)

// WithValidReply wraps a handler so that it gets only requests that pass CheckReply.
func WithValidReply(h nats.MsgHandler) nats.MsgHandler {
	return func(m *nats.Msg) {
		if CheckReply(m.Reply) == nil {
			h(m)
		}
	}
}

// primeReplies makes one imported request before any client can. At its first one, the server
// hands out the reply prefix before it subscribes to it, so a concurrent request can lose its reply.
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

// CheckReply returns a bad_request error if nothing may be sent to a subject that a client chose.
// A request with such a reply subject must be dropped before its subject is looked at: with a
// reply below $JS.ACK, a leaf node also chooses the subject that subscribers see.
func CheckReply(subject string) error { return accounts.CheckReply(subject) }

// CheckInboxPrefix validates an element of ClientConfig.InboxPrefixes.
func CheckInboxPrefix(prefix string) error { return accounts.CheckInboxPrefix(prefix) }
