package natsx

import (
	"reflect"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// WhileFull runs f while an account admits no further client. The server has no other way to tell a
// client that it has too many connections, and sets an account's limit only from its configuration.
func WhileFull(acc *server.Account, f func()) {
	v := reflect.ValueOf(acc).Elem()
	mu, limit := field[sync.RWMutex](v, "mu"), field[int32](v, "mconns")
	swap := func(n int32) int32 {
		mu.Lock()
		defer mu.Unlock()
		*limit, n = n, *limit
		return n
	}
	defer swap(swap(0))
	f()
}
