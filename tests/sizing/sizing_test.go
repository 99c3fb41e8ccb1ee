package sizing

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

const (
	cpu      = "process_cpu_seconds_total"
	memory   = "process_resident_memory_bytes"
	toNodes  = `kvorum_bus_sent_bytes_total{bus="peers"}`
	toOthers = `kvorum_bus_sent_bytes_total{bus="clients"}`
)

// cluster is one whose nodes tell their metrics; the first one leads.
type cluster struct {
	*harness.Cluster
	metrics []string
}

func start(b *testing.B) *cluster {
	b.Helper()
	c := &cluster{harness.Start(b, harness.Options{Fanouts: 1, OwnUsers: true}), harness.FreePorts(b, 3)}
	for i, p := range c.Nodes {
		p.Restart("--metrics-listen", c.metrics[i])
		c.Until("it is back", func(ctx context.Context) bool {
			s := c.Status(ctx, c.Client(), i)
			return s != nil && s.Ready
		})
	}
	leader := c.Leader()
	c.metrics[0], c.metrics[leader] = c.metrics[leader], c.metrics[0]
	c.URLs[0], c.URLs[leader] = c.URLs[leader], c.URLs[0]
	return c
}

// read gives the metrics of a node.
func (c *cluster) read(b *testing.B, node int) map[string]float64 {
	b.Helper()
	_, text := must.HTTPGet(b, "http://"+c.metrics[node]+"/metrics")
	all := map[string]float64{}
	for line := range strings.SplitSeq(text, "\n") {
		if name, value, ok := strings.Cut(line, " "); ok && !strings.HasPrefix(name, "#") {
			all[name] = must.In(b).Get(strconv.ParseFloat(value, 64))
		}
	}
	for _, name := range []string{cpu, memory, toNodes, toOthers} {
		if _, ok := all[name]; !ok {
			b.Fatalf("there is no %s", name)
		}
	}
	return all
}

// clients run b.N operations, 64 at a time, and report what each costs the leader and a follower.
func clients(b *testing.B, op func(ctx context.Context, cl *client.Client, i int) error) {
	c := start(b)
	cl := c.Client()
	before := [2]map[string]float64{c.read(b, 0), c.read(b, 1)}
	b.ResetTimer()
	var wg sync.WaitGroup
	for worker := range 64 {
		wg.Go(func() {
			for i := worker; i < b.N; i += 64 {
				if err := op(b.Context(), cl, i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.StopTimer()
	for i, name := range []string{"leader", "follower"} {
		now, per := c.read(b, i), 1/float64(b.N)
		b.ReportMetric((now[cpu]-before[i][cpu])*per*1e6, "cpu-µs/op-"+name)
		b.ReportMetric((now[toNodes]-before[i][toNodes])*per, "B-to-nodes/op-"+name)
		b.ReportMetric((now[toOthers]-before[i][toOthers])*per, "B-to-others/op-"+name)
	}
}

func BenchmarkWrites(b *testing.B) {
	value := make([]byte, 256)
	clients(b, func(ctx context.Context, cl *client.Client, i int) error {
		_, err := cl.Put(ctx, fmt.Sprintf("/sizing/%d", i%10_000), value)
		return err
	})
}

func BenchmarkReads(b *testing.B) {
	clients(b, func(ctx context.Context, cl *client.Client, _ int) error {
		_, err := cl.Get(ctx, "/ready")
		return err
	})
}

// BenchmarkConnections is the memory of connections, each with ten watches.
func BenchmarkConnections(b *testing.B) {
	const connections, watches = 2000, 10
	c := start(b)
	memoryOf := func() float64 { return c.read(b, 0)[memory] }
	empty := memoryOf()
	var all []*nats.Conn
	for range connections {
		nc := connect.NATS(b, c.URLs[0])
		all = append(all, nc)
	}
	connected := memoryOf()
	for i, nc := range all {
		for j := range watches {
			must.OK(b, must.Err(nc.Subscribe(fmt.Sprintf("kvwatch.sizing.%d.%d.>", i, j), func(*nats.Msg) {})))
		}
		must.OK(b, nc.Flush())
	}
	b.ReportMetric((connected-empty)/connections, "B/connection")
	b.ReportMetric((memoryOf()-connected)/connections/watches, "B/watch")
}
