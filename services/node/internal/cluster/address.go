package cluster

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"syscall"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/natsbus"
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

// host returns the host that this node advertises: the configured host, or else the local IP address from which another member is
// reached. It returns "" if there is neither.
func (v *View) host() string {
	host, _, _ := net.SplitHostPort(v.configured(v.Name)) // validated with the flags
	host = cmp.Or(v.Options.Advertise, host)
	if host != "" {
		return host
	}
	for _, m := range v.Others() {
		if host := sourceFor(m.PeerAddress); host != "" {
			return host
		}
	}
	// After a move to another network, there may be no route to the old addresses.
	others := slices.Clone(v.Options.JoinHosts)
	for _, p := range v.Options.Peers {
		others = append(others, p.Address)
	}
	for _, address := range others {
		if host := sourceFor(address); host != "" && !isLoopback(host) {
			return host
		}
	}
	return ""
}

// sourceFor returns the local IP address of the route to an address, or "" if there is no route.
func sourceFor(address string) string {
	conn, err := net.Dial("udp", address) // sends nothing
	if err != nil {
		return ""
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).IP.String()
}

// WarnIfForeign logs the settings that advertise an IP address which this machine does not have. A node that has moved to a new
// address still works with such a setting, because it connects to the other members. But it is cut off once they have moved too.
func (v *View) WarnIfForeign() {
	own, _, _ := net.SplitHostPort(v.configured(v.Name)) // validated with the flags
	for _, s := range []struct{ flag, host string }{{"--peers", own}, {"--advertise", v.Options.Advertise}} {
		if IsForeignIP(s.host) {
			v.Options.Log.Warn("this node advertises an address that its machine does not have: unless that address is forwarded here, correct "+s.flag+" and restart the node", "address", s.host)
		}
	}
}

// IsForeignIP reports whether host is an IP address that this machine does not have.
func IsForeignIP(host string) bool {
	if net.ParseIP(host) == nil {
		return false
	}
	conn, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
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
	case at == "" || (ip != nil && ip.IsUnspecified()):
		return net.JoinHostPort(host, port)
	case isLoopback(at) && !isLoopback(host):
		return ""
	}
	return listen
}

func isLoopback(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// move records that a member was found at the peer address to, while the roster still has the address from.
type move struct{ from, to string }

// Relocate records another address at which a member was found. It is used for as long as the member's address in the roster
// stays the same. Relocate reports whether the address is new.
func (v *View) Relocate(id uint64, address string) bool {
	m := v.Find(id)
	if _, _, err := net.SplitHostPort(address); err != nil || m == nil || id == v.NodeID || m.PeerAddress == address {
		return false
	}
	found := move{m.PeerAddress, address}
	before, _ := v.moves.Swap(id, found)
	if before == found {
		return false
	}
	v.Changed.Notify()
	return true
}

// PeerAddresses returns the members' addresses for the peer bus. A member's address from Relocate or in --peers is added as a
// fallback, in case the member has moved while there was no leader to record the move in the roster.
func (v *View) PeerAddresses() map[uint64]natsbus.Peer {
	all := map[uint64]natsbus.Peer{}
	for _, m := range v.Roster().Members {
		at := natsbus.Peer{Name: DisplayName(m), Address: m.PeerAddress}
		also := v.configured(m.Name)
		if found, ok := v.moves.Load(m.Id); ok && found.(move).from == m.PeerAddress {
			also = found.(move).to
		}
		if also != at.Address {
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
