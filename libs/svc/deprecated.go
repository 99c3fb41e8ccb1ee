package svc

import "net"

// ListenFree listens on a port of 127.0.0.1 that is neither in use nor reserved. Once the listener is closed, another call may
// choose the same port. To choose a port for another process, use ReserveFree.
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
