package procs

import (
	"sync"

	"github.com/kvorum/kvorum/internal/system/freeport"
)

var reserved struct {
	sync.Mutex
	freeport.Set
}

// FreePorts reserves addresses on the loopback interface until the program ends.
func FreePorts(n int) (addresses []string, err error) {
	reserved.Lock()
	defer reserved.Unlock()
	for range n {
		port, err := reserved.Choose()
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, freeport.Address(port))
	}
	return addresses, nil
}
