package dev

import (
	"slices"
	"strings"
)

// identity are the flags that say who a node is. Each is told the founders: whoever is not
// one of them joins their cluster.
func (l *layout) identity(i int) []string {
	var peers []string
	for i, p := range l.ports[:len(l.ports)-l.joined] {
		peers = append(peers, name(i)+"="+address(p.Peer))
	}
	return []string{"--name", name(i), "--peers", strings.Join(peers, ","), "--data-dir", l.folder(i)}
}

// nodeChildren are the storage nodes as processes, with those that are still to leave.
func (l *layout) nodeChildren(program, logLevel string) []*child {
	var children []*child
	for i, p := range l.ports {
		if !l.runs(i) {
			continue
		}
		children = append(children, &child{
			name: name(i), node: true, leaving: l.leaves(i), dir: l.dir,
			argv: slices.Concat([]string{program}, l.identity(i), []string{
				"--listen", l.listen(p.client),
				"--peer-listen", address(p.Peer),
				"--route-listen", address(p.Route),
				"--routes", l.routes(i),
				"--secret-file", l.secret(),
				"--log-level", logLevel,
				"--nats-kv",
			}, l.etcdFlags(p), l.tlsFlags(name(i))),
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
			argv: append([]string{
				program,
				"--name", watch,
				"--routes", l.routes(-1),
				"--route-listen", address(0),
				"--secret-file", l.secret(),
				"--log-level", logLevel,
			}, l.tlsFlags(watch)...),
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

// routes are the client-bus route addresses of all nodes but one.
func (l *layout) routes(except int) string {
	var routes []string
	for i, p := range l.nodes() {
		if i != except {
			routes = append(routes, address(p.Route))
		}
	}
	return strings.Join(routes, ",")
}
