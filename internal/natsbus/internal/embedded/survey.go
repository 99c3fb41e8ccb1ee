package embedded

import (
	"bufio"
	"context"
	"iter"
	"net"

	"github.com/kvorum/kvorum/internal/protocol/identity"
)

// Survey asks the servers at all addresses at once which cluster they belong to, without opening a route. It yields the answers
// as they arrive. It leaves out servers with another secret. Unless r.Cluster is empty, it also leaves out servers with another
// NATS cluster name.
func (r Route) Survey(ctx context.Context, addresses []string) iter.Seq2[string, identity.Identity] {
	type answer struct {
		address string
		identity.Identity
		ok bool
	}
	return func(yield func(string, identity.Identity) bool) {
		answers := make(chan answer, len(addresses))
		for _, address := range addresses {
			go func() {
				announced, ok := r.identify(ctx, address)
				answers <- answer{address, announced, ok}
			}()
		}
		for range addresses {
			select {
			case a := <-answers:
				if a.ok && !yield(a.address, a.Identity) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

func (r Route) identify(ctx context.Context, address string) (announced identity.Identity, ok bool) {
	r.Address = address
	r.greet(ctx, func(other greeting, conn net.Conn, in *bufio.Reader) string {
		if r.Cluster == "" || r.Cluster == other.Cluster {
			r.Cluster, announced = other.Cluster, identity.Parse(other.Export.Deny)
			_, ok = r.authenticate(conn, in)
		}
		return ""
	})
	return announced, ok
}
