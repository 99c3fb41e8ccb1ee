package dev

import (
	"fmt"
	"net"
	"strconv"

	"github.com/kvorum/kvorum/internal/system/freeport"
)

// choosePorts assigns the ports of the nodes whose index is at least from. Those nodes must not be running. It fails if a
// requested client port is in use. A node's peer, route and etcd ports are replaced with free ones if they are unset or cannot be
// reserved.
func (l *layout) choosePorts(opts options, from int) error {
	var open []net.Listener // kept open until all ports are chosen, so that no port is chosen twice
	defer func() {
		for _, o := range open {
			o.Close()
		}
	}()
	listen := func(port int) (_ int, err error) {
		if port == 0 {
			if port, err = l.reserved.Choose(); err != nil {
				return 0, err
			}
		}
		o, err := net.Listen("tcp", address(port))
		if err != nil {
			return 0, err
		}
		open = append(open, o)
		return port, nil
	}
	for i := from; i < len(l.ports); i++ {
		if !l.runs(i) {
			continue
		}
		want := 0
		if opts.clientPort != 0 {
			want = opts.clientPort + i
		}
		got, err := listen(want)
		if err != nil {
			return fmt.Errorf("cannot listen on the client port of node-%d: %w: stop the process that uses it, or choose other ports with --client-port", i+1, err)
		}
		l.ports[i].client = got
	}
	if opts.etcdPort != 0 && from == 0 {
		if _, err := listen(opts.etcdPort); err != nil {
			return fmt.Errorf("cannot listen on the etcd port: %w: stop the process that uses it, or choose another with --etcd-port, 0 for none", err)
		}
	}
	if from == 0 {
		if err := l.chooseConsolePort(opts, listen); err != nil {
			return fmt.Errorf("cannot listen on the console port: %w: stop the process that uses it, or choose another with --console-port, 0 for none", err)
		}
	}
	for i := from; i < len(l.ports); i++ {
		for _, port := range []*int{&l.ports[i].Peer, &l.ports[i].Route, &l.ports[i].Etcd} {
			if *port != 0 && l.reserved.Reserve(*port) != nil {
				*port = 0
			}
			got, err := listen(*port)
			if err != nil {
				return err
			}
			*port = got
		}
	}
	return nil
}

func address(port int) string { return freeport.Address(port) }

// listen returns the address on which a process listens for clients at a port.
func (l *layout) listen(port int) string { return net.JoinHostPort(l.host, strconv.Itoa(port)) }

// reach returns the address at which clients on this machine reach a process that listens on l.listen(port).
func (l *layout) reach(port int) string {
	if ip := net.ParseIP(l.host); ip != nil && ip.IsUnspecified() {
		return address(port)
	}
	return l.listen(port)
}
