package main

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// leaseClients is how many clients the lease rows have, each with a connection.
const leaseClients = 64

// leaseRows grant leases and renew them; an operation is one lease.
func leaseRows() []row {
	rows := []row{{name: fmt.Sprintf("lease-grant/%d", leaseClients), needs: drivers.Leasing, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		return b.loop(ctx, s, drivers.LeaseGrant, leaseClients)
	}}}
	for _, l := range []struct {
		name string
		to   drivers.Place
	}{{"lease-keepalive", drivers.Everywhere}, {"lease-keepalive-leader", drivers.AtLeader}, {"lease-keepalive-follower", drivers.AtFollower}} {
		rows = append(rows, row{name: fmt.Sprintf("%s/%d", l.name, leaseClients), needs: drivers.Leasing, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
			return b.keepAlive(ctx, s, l.to)
		}})
	}
	return rows
}

func (b *bench) keepAlive(ctx context.Context, s drivers.System, to drivers.Place) (result, error) {
	session, err := s.Open(ctx, leaseClients, to)
	if err != nil {
		return result{}, err
	}
	defer session.Close()
	if err := session.Leases(ctx, leaseClients); err != nil {
		return result{}, fmt.Errorf("granting leases: %w", err)
	}
	r, err := b.closedLoop(ctx, s.Servers(), leaseClients, func(ctx context.Context, client, _ int) error {
		return session.Keep(ctx, client)
	})
	r.Ops *= drivers.LeasesPerClient
	return r, err
}
