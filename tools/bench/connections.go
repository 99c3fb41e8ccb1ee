package main

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// sharing is a number of callers, each with one request in flight, and the number of connections that they share.
type sharing struct{ callers, connections int }

func (c sharing) String() string { return fmt.Sprintf("%d/%d", c.callers, c.connections) }

// parseSharings parses the values of --connections, such as 64/8.
func parseSharings(values []string) (sharings []sharing, err error) {
	for _, value := range values {
		var c sharing
		_, err := fmt.Sscanf(value, "%d/%d", &c.callers, &c.connections)
		if err != nil || c.String() != value || c.connections < 1 || c.connections > c.callers || c.callers >= drivers.ClientsMax {
			return nil, fmt.Errorf("--connections %s: must be CALLERS/CONNECTIONS, with fewer than %d callers and from 1 to CALLERS connections", value, drivers.ClientsMax)
		}
		sharings = append(sharings, c)
	}
	return sharings, nil
}

// connectionRows returns closed loops of puts and of gets for each number of callers and connections.
func connectionRows(sharings []sharing) (rows []row) {
	for _, op := range []struct {
		name string
		kind drivers.Kind
	}{{"put", drivers.Put}, {"get", drivers.Get}, {"get-serializable", drivers.GetSerializable}} {
		for _, c := range sharings {
			rows = append(rows, row{name: fmt.Sprintf("connections-%s/%v", op.name, c), needs: op.kind,
				run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
					return b.loopOver(ctx, s, op.kind, c.callers, c.connections)
				}})
		}
	}
	return rows
}

// connectionGoals returns the throughput goals of stock clients, as multiples of etcd's with the same connections.
func connectionGoals() (all []goal) {
	for _, g := range []struct {
		client, system string
		sharing        sharing
		factor         float64
	}{
		{"stock NATS client", "stock", sharing{64, 8}, 3},
		{"stock NATS client", "stock", sharing{64, 64}, 2.5},
		{"stock NATS client", "stock", sharing{1000, 1000}, 2.5},
		{"etcd's client", "gateway-inside", sharing{1000, 1000}, 1.5},
	} {
		for _, op := range []string{"put", "get"} {
			row := fmt.Sprintf("connections-%s/%v", op, g.sharing)
			name := fmt.Sprintf("%s: %s, %d callers on %d connections", g.client, op, g.sharing.callers, g.sharing.connections)
			all = append(all, goal{name, "x etcd", true, g.factor, between(g.system, row, "etcd", row, result.perSecond)})
		}
	}
	return all
}
