package svc

import (
	"io"

	"github.com/kvorum/kvorum/internal/system/freeport"
)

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
