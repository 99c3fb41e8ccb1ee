package svc

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// This file has the rules that nodes, gateways and the console share for listeners that other machines can reach.
//
// While authentication is disabled, a listener is in protected mode: it admits only loopback peers, verified client
// certificates and the cluster's own services. And a gateway or console is never weaker than its own connection to the nodes.

// AllowAnonymousFlag registers --allow-anonymous.
func AllowAnonymousFlag(fs *pflag.FlagSet, allow *bool) {
	fs.BoolVar(allow, "allow-anonymous", false, "while authentication is disabled, give full access to clients on other machines too; by default they need a client certificate or the cluster secret")
}

// IsLoopback reports whether a listener for a host:port binds a loopback address. It resolves a name as net.Listen does.
func IsLoopback(listen string) bool {
	host, _, _ := net.SplitHostPort(listen)
	bound, err := net.ResolveTCPAddr("tcp", net.JoinHostPort(host, "0"))
	return err == nil && bound.IP.IsLoopback()
}

// IsLocal reports whether both ends of a connection, each an IP address with a port, are on the loopback interface. The remote
// address is not enough, because the sidecar of a service mesh connects from a loopback address to that of the pod.
func IsLocal(remote, local string) bool {
	from, _ := netip.ParseAddrPort(remote) // the zero value is no loopback address
	to, _ := netip.ParseAddrPort(local)
	return from.Addr().IsLoopback() && to.Addr().IsLoopback()
}

// IsForwarded reports whether a proxy has marked an HTTP request or a gRPC call as another client's. values returns a header's values.
func IsForwarded(values func(name string) []string) bool {
	return len(values("x-forwarded-for")) > 0 || len(values("forwarded")) > 0
}

// RequiresTLS reports whether the scheme of any of the comma-separated NATS URLs requires TLS.
func RequiresTLS(urls string) bool {
	return slices.ContainsFunc(List(strings.ToLower(urls)), func(url string) bool {
		return strings.HasPrefix(url, "tls://") || strings.HasPrefix(url, "wss://")
	})
}

// PlainListenerError is the refusal to listen beyond loopback without TLS, although the connection to the nodes has TLS.
func PlainListenerError(listen string) error {
	return Usagef("the nodes use TLS, but --listen %s would serve other machines without it: "+
		"set --cert-file and --key-file, or --allow-plain if a proxy provides TLS", listen)
}
