package natsx

import (
	"reflect"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// Inbox is the subscription with which a connection receives replies. It is comparable.
type Inbox struct {
	mu        *sync.RWMutex
	delivered *int64
}

// InboxOf returns a subscription of the connection itself that matches a reply subject.
func InboxOf(c server.ClientAuthentication, reply string) (inbox Inbox, found bool) {
	var acc *server.Account
	locked(c, func(client reflect.Value) { acc = *field[*server.Account](client, "acc") })
	if acc == nil || reply == "" {
		return Inbox{}, false
	}
	client := reflect.ValueOf(c)
	for _, sub := range reflect.ValueOf(InterestIn(acc).list.Match(reply)).Elem().FieldByName("psubs").Seq2() {
		if sub.Elem().FieldByName("client").Pointer() == client.Pointer() {
			return Inbox{field[sync.RWMutex](client.Elem(), "mu"), field[int64](sub.Elem(), "nm")}, true
		}
	}
	return Inbox{}, false
}

// Delivered returns the number of messages that the subscription has got.
func (i Inbox) Delivered() int64 {
	i.mu.RLock()
	defer i.mu.RUnlock()
	return *i.delivered
}
