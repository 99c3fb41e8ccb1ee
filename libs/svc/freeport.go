package svc

import (
	"io"
	"net"

	"github.com/kvorum/kvorum/internal/system/freeport"
)

// ListenFree listens on a port of 127.0.0.1 that nobody used or reserved. Once the listener is
// closed, another call may choose the port: use ReserveFree for that of another process.
func ListenFree() (net.Listener, error) {
	address, reserved, err := ReserveFree()
	if err != nil {
		return nil, err
	}
	defer reserved.Close()
	return net.Listen("tcp", address)
}

// ReserveFree is an address for a process that may be down for a while: no other
// call here or in another program chooses it until reserved is closed.
func ReserveFree() (address string, reserved io.Closer, err error) {
	ports := new(freeport.Set)
	port, err := ports.Choose()
	if err != nil {
		return "", nil, err
	}
	return freeport.Address(port), ports, nil
}
