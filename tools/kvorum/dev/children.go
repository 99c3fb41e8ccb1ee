package dev

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/system/process"
)

// settings are those of the first n nodes.
func (l *layout) settings(n int) (nodes []process.Node) {
	for i, p := range l.ports[:n] {
		nodes = append(nodes, process.Node{Name: name(i), DataDir: l.folder(i), SecretFile: l.secret(), Listen: l.listen(p.client), PeerListen: address(p.Peer), RouteListen: address(p.Route)})
	}
	return nodes
}

// founders are told to each node: whoever is not one of them joins their cluster.
func (l *layout) founders() []process.Node { return l.settings(len(l.ports) - l.joined) }

// identity are the flags that say who a node is.
func (l *layout) identity(i int) []string { return l.settings(i + 1)[i].Identity(l.founders()) }

// nodeChildren are the storage nodes as processes, with those that are still to leave.
func (l *layout) nodeChildren(program, logLevel string) []*child {
	var children []*child
	for i, p := range l.ports {
		if !l.runs(i) {
			continue
		}
		children = append(children, &child{
			name: name(i), node: true, leaving: l.leaves(i), dir: l.dir,
			argv: slices.Concat([]string{program}, l.settings(i + 1)[i].Args(l.founders(), l.settings(len(l.nodes()))),
				[]string{"--log-level", logLevel, "--nats-kv"}, l.etcdFlags(p), l.tlsFlags(name(i))),
		})
	}
	return children
}

// etcdFlags have a node speak etcd's API, unless nobody is to.
func (l *layout) etcdFlags(p nodePorts) []string {
	if l.etcd == 0 {
		return nil
	}
	return []string{"--etcd-listen", l.listen(p.Etcd)}
}

// fanoutChildren are the fan-out replicas as processes.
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

// gatewayChildren are the gateway as a process, if there is to be one.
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
	return []*child{{name: gatewayName, dir: l.dir, argv: append(argv, l.tlsFlags(gatewayName)...)}}
}
