package natsbus

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// A plain write has no reply subject. Its client cannot be told of a refusal, and would not retry it. So the server pauses the
// publishers while many plain writes are unfinished: see flowcontrol.Publishers.

// CountNativePlainWrites sets the function that returns the bytes of the unfinished plain writes of the native API. Those of the
// KeyValue API are known from its LocalRoute.
func (b *ClientBus) CountNativePlainWrites(bytes func() int64) { b.logins.SetNativeBacklog(bytes) }

// PacePlainWrites sets the function that returns when the plain writes of a principal are within its rate limits again. Its
// publishers are paused until then. nil ends those pauses.
func (b *ClientBus) PacePlainWrites(paidAt func(principal string) time.Time) {
	b.logins.Connections.Publishers.SetPaidAt(paidAt)
}

// NotifyPlainWrite must be called for each plain write of the native API. It pauses the write's leaf link, if it has come over one,
// while too many are unfinished.
func (b *ClientBus) NotifyPlainWrite(principal string, h nats.Header) {
	b.onPlain(accounts.LeafAccount(principal, h))
}

// onPlain is called for each message without a reply subject that a local route gets.
func (b *ClientBus) onPlain(account string) {
	if principal, leaf := AccountPrincipal(account); leaf {
		b.logins.Connections.Publishers.LimitLeafs(b.server.NATS, account, principal)
	}
}

// AwaitPlainWrites waits until all plain writes that the server has read are finished, or until ctx ends.
func (b *ClientBus) AwaitPlainWrites(ctx context.Context) {
	route := b.logins.Route()
	wait.Until(ctx, func() bool { return (route != nil && route.Flush(ctx) != nil) || b.logins.PlainBacklog() == 0 })
}
