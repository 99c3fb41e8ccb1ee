package growth

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

type peers struct{ etcd, jetStream *site }

// of returns the row as a peer runs it, and that peer, or nil.
func (p peers) of(r row) (row, *site) {
	if r.peer != "" {
		return row{job: r.peer, before: r.before, stage: r.stage}, p.etcd
	}
	return r, map[string]*site{"etcd": p.etcd, "etcdctl": p.etcd, "nats": p.jetStream, "nats.go": p.jetStream}[kindOf(r.job)]
}

// start starts one server each of Kvorum, etcd and JetStream, and fills Kvorum. The caller calls stop also after an error.
func start(ctx context.Context, o options, keys int) (ours *site, p peers, stop func(), err error) {
	var sites []*site
	stop = func() {
		for _, s := range sites {
			s.close()
		}
	}
	dir, err := os.MkdirTemp(o.dir, "servers")
	if err != nil {
		return nil, p, stop, err
	}
	ports, err := procs.FreePorts(3)
	if err != nil {
		return nil, p, stop, err
	}
	gatewayAt, consoleAt, jetStreamAt := ports[0], ports[1], ports[2]
	newSite := func(servers *procs.Group) *site {
		sites = append(sites, &site{options: o, n: keys, servers: servers, files: dir, jetStreamURL: "nats://" + jetStreamAt})
		return sites[len(sites)-1]
	}

	kvorum := &drivers.Kvorum{Bin: o.bin, FanOuts: 1, Flags: []string{"--nats-kv", "--etcd-listen", gatewayAt}}
	etcd := &drivers.Etcd{Bin: o.bin}
	kvorum.Resize(1)
	etcd.Resize(1)
	ours, p = newSite(kvorum.Servers()), peers{newSite(etcd.Servers()), newSite(&procs.Group{})}
	if err := errors.Join(kvorum.Start(ctx, dir), etcd.Start(ctx, dir)); err != nil {
		return nil, p, stop, err
	}
	host, port, _ := net.SplitHostPort(jetStreamAt)
	ours.consoleURL = "http://" + consoleAt
	if err := errors.Join(
		serve(ours.servers.Add(dir, "console", filepath.Join(o.bin, "kvorum-console"), "--nats", kvorum.URLs[0], "--listen", consoleAt), consoleAt),
		serve(p.jetStream.servers.Add(dir, "jetstream", filepath.Join(o.bin, "nats-server"), "--jetstream", "--store_dir", dir, "--addr", host, "--port", port), jetStreamAt),
		ours.connectNATS(kvorum.URLs[0]), ours.connectEtcd("http://"+gatewayAt), p.etcd.connectEtcd(etcd.URLs[0]),
	); err != nil {
		return nil, p, stop, err
	}
	if err := p.jetStream.connectNATS(ours.jetStreamURL); err != nil {
		return nil, p, stop, err
	}
	ours.client = client.New(ours.nats)
	return ours, p, stop, ours.runAll(ctx, slices.Concat(sharedContents, bucketContents, kvorumContents))
}

// fill fills the peers that have a job among the rows.
func (p peers) fill(ctx context.Context, rows []row) (err error) {
	for peer, contents := range map[*site]steps{p.etcd: slices.Concat(sharedContents, etcdContents), p.jetStream: bucketContents} {
		if slices.ContainsFunc(rows, func(r row) bool { _, s := p.of(r); return s == peer }) {
			err = errors.Join(err, peer.runAll(ctx, contents))
		}
	}
	return err
}

// serve starts a server, and waits until it listens.
func serve(p *procs.Proc, address string) error {
	if err := p.Start(); err != nil {
		return err
	}
	return procs.Poll(drivers.StartTimeout, p.Name, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

// connectNATS logs in as root, which is accepted with and without authentication.
func (s *site) connectNATS(url string) (err error) {
	s.natsURL = url
	s.nats, err = nats.Connect(url, nats.UserInfo(drivers.RootUser, drivers.RootUser), nats.ReconnectWait(25*time.Millisecond))
	return err
}

// connect opens a connection for a job to close, and returns its id.
func (s *site) connect() (string, error) {
	nc, err := nats.Connect(s.natsURL, nats.NoReconnect())
	if err != nil {
		return "", err
	}
	id, err := nc.GetClientID()
	return fmt.Sprint("node-1:", id), err
}

func (s *site) connectEtcd(url string) (err error) {
	s.etcdURL = url
	s.etcd, err = drivers.DialEtcd([]string{url})
	return err
}

func (s *site) close() {
	if s.client != nil {
		s.client.Close()
	}
	if s.etcd != nil {
		s.etcd.Close()
	}
	s.nats.Close()
	s.servers.Kill()
}
