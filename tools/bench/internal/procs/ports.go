package procs

import "github.com/kvorum/kvorum/libs/svc"

// FreePorts finds free addresses on the loopback interface.
func FreePorts(n int) (addresses []string, err error) {
	for range n {
		l, err := svc.ListenFree()
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}
