package degraded

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// inject starts a row's fault, which lasts for the rest of the measurement.
func (c *cluster) inject(ctx context.Context, r row) (err error) {
	for _, i := range r.affected {
		n := c.nodes[i]
		others := drivers.Rotate(c.nodes, i)[1:]
		switch r.fault {
		case "disk":
			n.disk.SetDelay(0, r.delay)
		case "cpu":
			go n.throttle(ctx, r.delay)
		case "routes":
			const ports = routePort + "," + fanoutRoutePort
			for _, other := range others {
				err = errors.Join(err, c.net.Drop(n.Host, other.Address, ports), c.net.Drop(other.Host, n.Address, ports))
			}
		case "link", "large":
			for _, other := range others {
				err = errors.Join(err, c.net.Shape(n.Host, other.Host, r.link))
			}
		}
	}
	return err
}

// throttle lets a node's processes run for a tenth of the time, as an exhausted CPU quota does.
func (n *node) throttle(ctx context.Context, pause time.Duration) {
	signal := func(s syscall.Signal) {
		for _, p := range n.processes {
			_ = p.Signal(s) // checkRunning reports one that has exited
		}
	}
	for wait.Sleep(ctx, pause/9) {
		signal(syscall.SIGSTOP)
		wait.Sleep(ctx, pause)
		signal(syscall.SIGCONT)
	}
}
