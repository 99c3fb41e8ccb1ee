package cluster

import (
	"cmp"
	"net"
	"slices"

	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// Self returns this node's entry for the roster.
func (v *View) Self(incarnation uint64) *command.Member {
	o, host := &v.Options, v.host()
	return &command.Member{
		Id: v.NodeID, Name: v.Name, Incarnation: incarnation,
		PeerAddress:  cmp.Or(v.configured(v.Name), reachedAt(o.PeerListen, host)),
		RouteAddress: reachedAt(o.RouteListen, host), ClientAddress: reachedAt(o.Listen, host),
	}
}

// Advertised returns the address at which others reach a listener of this node, or "".
func (v *View) Advertised(listen string) string { return reachedAt(listen, v.host()) }

// configured returns a node's address in --peers, or "".
func (v *View) configured(name string) string {
	if i := slices.IndexFunc(v.Options.Peers, func(p Peer) bool { return p.Name == name }); i >= 0 {
		return v.Options.Peers[i].Address
	}
	return ""
}

// host returns the advertised host: the configured one, or else the local address of a route
// to another member. It is empty if there is neither.
func (v *View) host() string {
	host, _, _ := net.SplitHostPort(v.configured(v.Name)) // validated with the flags
	host = cmp.Or(v.Options.Advertise, host)
	if host != "" {
		return host
	}
	for _, m := range v.Others() {
		if conn, err := net.Dial("udp", m.PeerAddress); err == nil { // sends nothing
			defer conn.Close()
			return conn.LocalAddr().(*net.UDPAddr).IP.String()
		}
	}
	return ""
}

// reachedAt combines a listen address with the advertised host. It is empty if others cannot
// reach the listener.
func reachedAt(listen, host string) string {
	at, port, err := net.SplitHostPort(listen)
	if err != nil || port == "0" {
		return ""
	}
	switch ip := net.ParseIP(at); {
	case host == "":
		return ""
	case at == "" || ip != nil && ip.IsUnspecified():
		return net.JoinHostPort(host, port)
	case isLoopback(at) && !isLoopback(host):
		return ""
	}
	return listen
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// PeerAddresses returns the members for the peer bus. An address in --peers is a fallback,
// for when all members have moved at once.
func (v *View) PeerAddresses() map[uint64]natsbus.Peer {
	all := map[uint64]natsbus.Peer{}
	for _, m := range v.Roster().Members {
		at := natsbus.Peer{Name: DisplayName(m), Address: m.PeerAddress}
		if also := v.configured(m.Name); also != at.Address {
			at.Also = also
		}
		all[m.Id] = at
	}
	return all
}

// Routes returns the addresses of the other members' client buses.
func (v *View) Routes() []string {
	all := slices.Clone(v.Options.Routes)
	for _, m := range v.Others() {
		if m.RouteAddress != "" && !slices.Contains(all, m.RouteAddress) {
			all = append(all, m.RouteAddress)
		}
	}
	return all
}
