package svc

import "net"

// ListenFree listens on a port of 127.0.0.1 that nobody used or reserved. Once the listener is
// closed, another call may choose the port: use ReserveFree for that of another process.
//
// Deprecated: listen on port 0, or use ReserveFree.
func ListenFree() (net.Listener, error) {
	address, reserved, err := ReserveFree()
	if err != nil {
		return nil, err
	}
	defer reserved.Close()
	return net.Listen("tcp", address)
}
