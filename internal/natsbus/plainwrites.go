package natsbus

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// A plain write has no reply subject. Its client cannot be told of a refusal, and would not retry it. So the server pauses the
// publishers while many plain writes are unfinished: see connections.Publishers.

// CountNativePlainWrites sets the function that returns the bytes of the unfinished plain writes of the native API. Those of the
// KeyValue API are known from its LocalRoute.
func (b *ClientBus) CountNativePlainWrites(bytes func() int64) { b.logins.SetNativeBacklog(bytes) }

// PacePlainWrites sets the function that returns when the plain writes of a principal are within its rate limits again. Its
// publishers are paused until then, but its leaf links only while the excess is critical. nil ends those pauses.
func (b *ClientBus) PacePlainWrites(debtOf func(principal string) (paidAt time.Time, critical bool)) {
	b.logins.Connections.Publishers.SetDebts(debtOf)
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

// AwaitPlainWrites is for a server that stops. It ends the pauses of PacePlainWrites, and waits until the writes that they have held
// back, and all plain writes that the server has read, are finished, or until ctx ends.
func (b *ClientBus) AwaitPlainWrites(ctx context.Context) {
	b.PacePlainWrites(nil)
	route, publishers := b.logins.Route(), b.logins.Connections.Publishers
	wait.Until(ctx, func() bool {
		return !publishers.CatchingUp() && ((route != nil && route.Flush(ctx) != nil) || b.logins.PlainBacklog() == 0)
	})
}
