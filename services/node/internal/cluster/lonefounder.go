package cluster

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"github.com/kvorum/kvorum/internal/core/command"
)

// DefaultPeerPort is the port of the peer bus of a node that is not in --peers.
const DefaultPeerPort = "7000"

// FoundsAlone reports whether this node would create a new cluster without asking anybody if it lost its disk, because it cannot
// tell that from its first start. Such a node must have no other members.
func (v *View) FoundsAlone() bool {
	peers := v.Options.Peers
	return len(peers) == 1 && peers[0].Name == v.Name && !v.Options.SharedDisk && !strings.HasPrefix(v.Token, RestoredTokenPrefix)
}

// FoundsAloneAdvice explains FoundsAlone, and names the flags with which this node can have others as members.
func (v *View) FoundsAloneAdvice(others ...*command.Member) string {
	scheme := "nats://"
	if v.Options.Certs != nil {
		scheme = "tls://"
	}
	var urls []string
	for _, m := range others {
		if m.GetClientAddress() != "" {
			urls = append(urls, scheme+m.GetClientAddress())
		}
	}
	flags := fmt.Sprintf("--join %s --advertise %s", cmp.Or(strings.Join(urls, ","), scheme+"OTHER-NODE:4222"), v.host())
	if _, port, _ := net.SplitHostPort(v.Options.PeerListen); port != DefaultPeerPort { // it may have come from --peers
		flags += " --peer-listen " + v.Options.PeerListen
	}
	return fmt.Sprintf("the --peers of %[1]s lists only itself, so it would start a new, empty cluster if it lost its disk: "+
		"restart %[1]s with `%s` in place of --peers", v.Name, flags)
}
