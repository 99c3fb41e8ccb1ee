package etcd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/kvorum/kvorum/tests/harness"
)

// A node has the series of etcd's alerts and dashboard, and stays healthy while another hangs.
func TestNodeIsMonitoredLikeAMember(t *testing.T) {
	c := harness.Start(t, harness.Options{Gateways: 3, Inside: true, OwnUsers: true})
	node, address := c.Nodes[0], harness.FreePorts(t, 1)[0]
	node.Restart("--metrics-listen", address)
	get := func(ctx context.Context, address, path string) string {
		resp, err := http.DefaultClient.Do(try(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)).must(t))
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body) // a part does not match
		return string(body)
	}
	// await waits for a series that is not 0.
	await := func(series string) {
		c.Until(series, func(ctx context.Context) bool {
			for line := range strings.Lines(get(ctx, address, "/metrics")) {
				if strings.HasPrefix(line, series) && !strings.HasSuffix(line, " 0\n") {
					return true
				}
			}
			return false
		})
	}
	c.Until("a put", func(ctx context.Context) bool {
		conn := try(dial(c.Etcd[0])).must(t)
		defer conn.Close()
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")})
		return err == nil
	})
	for series := range strings.FieldsSeq(`etcd_server_has_leader etcd_server_leader_changes_seen_total etcd_server_quota_backend_bytes
		etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes grpc_server_started_total grpc_server_handled_total
		grpc_server_handling_seconds_bucket etcd_disk_wal_fsync_duration_seconds_bucket etcd_disk_backend_commit_duration_seconds_bucket
		etcd_network_peer_round_trip_time_seconds_bucket etcd_network_peer_sent_bytes_total etcd_network_peer_received_bytes_total
		etcd_network_client_grpc_received_bytes_total etcd_network_client_grpc_sent_bytes_total`) {
		await(series)
	}

	hung := 1
	if c.Leader() == hung {
		hung = 2
	}
	c.Nodes[hung].Signal(syscall.SIGSTOP)
	await("etcd_network_peer_sent_failures_total")
	for _, at := range []string{address, c.Etcd[0]} {
		c.Until("health at "+at, func(ctx context.Context) bool { return get(ctx, at, "/health") == `{"health":"true","reason":""}` })
	}
	c.Nodes[3-hung].Signal(syscall.SIGSTOP)
	c.Until("no health without a quorum", func(ctx context.Context) bool {
		return strings.Contains(get(ctx, address, "/health"), "RAFT NO LEADER")
	})
	if got := get(t.Context(), address, "/health?serializable=true"); !strings.Contains(got, `"true"`) {
		t.Errorf("serializable: %s", got)
	}
}

// A standalone gateway has the series of every node's disk and links, so etcd's alerts notice a node that hangs.
func TestGatewayReportsTheNodes(t *testing.T) {
	c := harness.Start(t, harness.Options{Gateways: 1})
	await := func(series string, node int) {
		positive := regexp.MustCompile(fmt.Sprintf(`(?m)^%s{.*member="node-%d"} (0\.|[1-9])`, series, node+1))
		c.Until(positive.String(), func(ctx context.Context) bool {
			resp, err := http.DefaultClient.Do(try(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.Etcd[0]+"/metrics", nil)).must(t))
			if err != nil {
				return false
			}
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body) // a part may match
			return positive.Match(body)
		})
	}
	c.AwaitPut("a put", c.Client(), "k", nil)
	for series := range strings.FieldsSeq(`etcd_disk_wal_fsync_duration_seconds_sum etcd_disk_backend_commit_duration_seconds_count
		etcd_network_peer_round_trip_time_seconds_sum etcd_network_peer_sent_bytes_total etcd_network_peer_received_bytes_total`) {
		for node := range c.Nodes {
			await(series, node)
		}
	}
	leader := c.Leader()
	c.Nodes[(leader+1)%3].Signal(syscall.SIGSTOP)
	await("etcd_network_peer_sent_failures_total", leader)
}
