package status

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

// addressProber checks that the addresses which members advertise accept TCP connections, and sends nothing on them. It caches
// the results, which bounds the rate of connections. The zero value is ready for use, and only one goroutine may use it.
type addressProber struct{ results map[string]*probeResult }

type probeResult struct {
	failure string
	expires time.Time
}

// Probe connects to all addresses of the reachable members at the same time.
func (p *addressProber) Probe(ctx context.Context, members []*kvpb.Member, timeout time.Duration) (all []*kvpb.AddressProbe) {
	if p.results == nil {
		p.results = map[string]*probeResult{}
	}
	maps.DeleteFunc(p.results, func(_ string, r *probeResult) bool { return time.Now().After(r.expires) })
	var dials sync.WaitGroup
	for _, m := range members {
		for _, a := range [][2]string{{"peer", m.PeerAddress}, {"route", m.RouteAddress}, {"client", m.ClientAddress}} {
			kind, address := a[0], a[1]
			if address == "" || !m.Reachable {
				continue
			}
			all = append(all, &kvpb.AddressProbe{Member: m.Name, Kind: kind, Address: address})
			if p.results[address] == nil {
				r := new(probeResult)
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

func dial(ctx context.Context, address string, timeout time.Duration) probeResult {
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // nothing was written
		return probeResult{expires: time.Now().Add(successKept)}
	}
	if op := new(net.OpError); errors.As(err, &op) {
		err = op.Err // the inner error does not repeat the address
	}
	return probeResult{err.Error(), time.Now().Add(failureKept)}
}
