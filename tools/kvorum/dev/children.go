package dev

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/process"
)

// settings returns the settings of the first n nodes.
func (l *layout) settings(n int) (nodes []process.Node) {
	for i, p := range l.ports[:n] {
		nodes = append(nodes, process.Node{Name: name(i), DataDir: l.folder(i), SecretFile: l.secret(), Listen: l.listen(p.client), PeerListen: address(p.Peer), RouteListen: address(p.Route)})
	}
	return nodes
}

// founders returns the nodes that bootstrap the cluster. Every node gets this list in --peers, and a node that is not in the list
// joins the existing cluster.
func (l *layout) founders() []process.Node { return l.settings(len(l.ports) - l.joined) }

// identity returns the flags that identify node i: its name, its data directory and the founders.
func (l *layout) identity(i int) []string { return l.settings(i + 1)[i].Identity(l.founders()) }

// nodeChildren returns the processes of the storage nodes, including nodes that have not left the cluster yet.
func (l *layout) nodeChildren(program, logLevel string) []*child {
	var children []*child
	for i, p := range l.ports {
		if !l.runs(i) {
			continue
		}
		children = append(children, &child{
			name: name(i), node: true, leaving: l.leaves(i), dir: l.dir,
			argv: slices.Concat([]string{program}, l.settings(i + 1)[i].Args(l.founders(), l.settings(len(l.nodes()))),
				[]string{"--log-level", logLevel, "--nats-kv"}, l.founderFlags(i), l.etcdFlags(p), l.anonymousFlags(), l.tlsFlags(name(i))),
		})
	}
	return children
}

// founderFlags returns the flag that lets node i admit members although it has bootstrapped the cluster alone.
func (l *layout) founderFlags(i int) []string {
	if i > 0 || len(l.founders()) > 1 {
		return nil
	}
	return []string{"--dev-shared-disk"}
}

// etcdFlags returns the flags that make a node serve etcd's API, or nil if that API is disabled.
func (l *layout) etcdFlags(p nodePorts) []string {
	if l.etcd == 0 {
		return nil
	}
	return []string{"--etcd-listen", l.listen(p.Etcd)}
}

// anonymousFlags returns the flags with which a cluster without users admits anyone who can reach --client-host.
func (l *layout) anonymousFlags() []string {
	if l.secure || svc.IsLoopback(l.listen(0)) {
		return nil
	}
	return []string{"--allow-anonymous"}
}

// fanoutChildren returns the processes of the fan-out replicas.
func (l *layout) fanoutChildren(program, logLevel string) []*child {
	var children []*child
	for i := range l.fanouts {
		watch := fanoutName(i)
		children = append(children, &child{
			name: watch, dir: l.dir,
			argv: slices.Concat([]string{program}, process.FanoutArgs(watch, l.settings(len(l.nodes()))),
				[]string{"--route-listen", address(0), "--log-level", logLevel}, l.tlsFlags(watch)),
		})
	}
	return children
}

// gatewayName is the name of the gateway with etcd's API.
const gatewayName = "etcd"

// gatewayChildren returns the process of the etcd gateway, or nil if etcd's API is disabled.
func (l *layout) gatewayChildren(program, logLevel string) []*child {
	if l.etcd == 0 {
		return nil
	}
	argv := []string{
		program, "--nats", strings.Join(l.urls(), ","), "--listen", l.listen(l.etcd), "--secret-file", l.secret(), "--log-level", logLevel,
	}
	if l.secure {
		argv = append(argv, "--nats-ca-file", l.tls("").CA)
	}
	return []*child{{name: gatewayName, dir: l.dir, argv: slices.Concat(argv, l.anonymousFlags(), l.tlsFlags(gatewayName))}}
}
