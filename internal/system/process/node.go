package process

import (
	"net/netip"
	"slices"
	"strings"
)

// Node has the settings that every kvorum-node needs.
type Node struct {
	Name, DataDir, SecretFile       string
	Listen, PeerListen, RouteListen string
}

// Identity returns the flags that a node shares with `kvorum-node restore`.
func (n Node) Identity(founders []Node) []string {
	var peers []string
	for _, f := range founders {
		peers = append(peers, f.Name+"="+f.PeerListen)
	}
	return slices.Concat([]string{"--name", n.Name}, optional("--peers", strings.Join(peers, ",")), []string{"--data-dir", n.DataDir})
}

// Args returns the flags of a node. The nodes that bootstrap the cluster (founders) go in --peers, and the other members in
// --routes.
func (n Node) Args(founders, members []Node) []string {
	return slices.Concat(n.Identity(founders), n.listeners(), optional("--routes", routes(members, n.Name)), []string{"--secret-file", n.SecretFile})
}

// JoinArgs returns the flags of a node that joins the cluster at the given client URLs.
func (n Node) JoinArgs(urls []string) []string {
	return append([]string{"--name", n.Name, "--join", strings.Join(urls, ","), "--data-dir", n.DataDir, "--secret-file", n.SecretFile}, n.listeners()...)
}

// listeners returns the flags of the listeners. A node at another address than loopback admits clients from other network namespaces.
func (n Node) listeners() []string {
	flags := []string{"--listen", n.Listen, "--peer-listen", n.PeerListen, "--route-listen", n.RouteListen}
	if at, err := netip.ParseAddrPort(n.Listen); err == nil && !at.Addr().IsLoopback() {
		flags = append(flags, "--allow-anonymous")
	}
	return flags
}

// FanoutArgs returns the flags of a kvorum-watch for the given members.
func FanoutArgs(name string, members []Node) []string {
	return []string{"--name", name, "--routes", routes(members, ""), "--secret-file", members[0].SecretFile}
}

func routes(members []Node, except string) string {
	var addresses []string
	for _, m := range members {
		if m.Name != except {
			addresses = append(addresses, m.RouteListen)
		}
	}
	return strings.Join(addresses, ",")
}

// optional returns a flag with its value, or nothing if the value is empty.
func optional(flag, value string) []string {
	if value == "" {
		return nil
	}
	return []string{flag, value}
}
