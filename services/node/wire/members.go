package wire

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// addresses are a member's addresses in a request.
type addresses interface {
	GetPeerAddress() string
	GetRouteAddress() string
	GetClientAddress() string
}

func checkAdd(ask *kvpb.MemberAddRequest) error {
	if ask.PeerAddress == "" {
		return api.Errorf(api.KindBadRequest, "peer_address is missing: the HOST:PORT at which the other nodes reach the new one")
	}
	if ask.Name != "" {
		if err := api.CheckNodeName(ask.Name); err != nil {
			return err
		}
		if len(ask.Name) > nameBytesMax {
			return api.Errorf(api.KindTooLarge, "the name has %d bytes, more than %d", len(ask.Name), nameBytesMax)
		}
		if ask.Incarnation == 0 {
			return api.Errorf(api.KindBadRequest, "incarnation is missing: a random number that the node keeps with its data")
		}
	}
	return checkAddresses(ask)
}

func checkUpdate(ask *kvpb.MemberUpdateRequest) error {
	switch {
	case !ask.RaiseAlarm && !ask.ClearAlarm:
		return cmp.Or(checkOne(ask.Name, ask.Id), checkAddresses(ask))
	case (ask.RaiseAlarm && ask.ClearAlarm) || ask.PeerAddress+ask.RouteAddress+ask.ClientAddress != "":
		return api.Errorf(api.KindBadRequest, "raise_alarm, clear_alarm and addresses are mutually exclusive")
	case ask.Name != "":
		return checkOne(ask.Name, ask.Id)
	}
	return nil // the id of an alarm may be 0
}

// checkOne requires that a member is specified either by name or by id, but not by both.
func checkOne(name string, id uint64) error {
	if (name == "") == (id == 0) {
		return api.Errorf(api.KindBadRequest, "specify the member by name or by id")
	}
	return nil
}

func checkAddresses(of addresses) error {
	for _, a := range []string{of.GetPeerAddress(), of.GetRouteAddress(), of.GetClientAddress()} {
		if a == "" {
			continue
		}
		host, port, err := net.SplitHostPort(a)
		n, bad := strconv.ParseUint(port, 10, 16)
		if err != nil || bad != nil || host == "" || n == 0 || len(a) > addressBytesMax || strings.ContainsAny(a, " \t\r\n/@") {
			return api.Errorf(api.KindBadRequest, "the address %q is not HOST:PORT", a)
		}
	}
	return nil
}

const (
	nameBytesMax    = 128
	addressBytesMax = 260 // of the longest host name, with a port
)
