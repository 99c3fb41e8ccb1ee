// Package addressprobe checks that the addresses which members advertise accept TCP connections. It sends nothing on those
// connections. Results are cached, so the rate of connections is bounded however often Probe is called.
package addressprobe

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// How long results are reused. A failure is reused only briefly, so that a repair shows at once.
const (
	successKept = 30 * time.Second
	failureKept = 2 * time.Second
)

// Prober caches the results of recent probes. The zero value is ready for use, and only one goroutine may use it.
type Prober struct{ results map[string]*result }

type result struct {
	failure string
	expires time.Time
}

// Probe connects to all addresses of the reachable members at the same time.
func (p *Prober) Probe(ctx context.Context, members []*kvpb.Member, timeout time.Duration) (all []*kvpb.AddressProbe) {
	if p.results == nil {
		p.results = map[string]*result{}
	}
	maps.DeleteFunc(p.results, func(_ string, r *result) bool { return time.Now().After(r.expires) })
	var dials sync.WaitGroup
	for _, m := range members {
		for _, a := range [][2]string{{"peer", m.PeerAddress}, {"route", m.RouteAddress}, {"client", m.ClientAddress}} {
			kind, address := a[0], a[1]
			if address == "" || !m.Reachable {
				continue
			}
			all = append(all, &kvpb.AddressProbe{Member: m.Name, Kind: kind, Address: address})
			if p.results[address] == nil {
				r := new(result)
				p.results[address] = r
				dials.Go(func() { *r = dial(ctx, address, timeout) })
			}
		}
	}
	dials.Wait()
	for _, probe := range all {
		probe.Error = p.results[probe.Address].failure
	}
	return all
}

func dial(ctx context.Context, address string, timeout time.Duration) result {
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // nothing was written
		return result{expires: time.Now().Add(successKept)}
	}
	if op := new(net.OpError); errors.As(err, &op) {
		err = op.Err // the inner error does not repeat the address
	}
	return result{err.Error(), time.Now().Add(failureKept)}
}
