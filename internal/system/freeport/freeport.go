// Package freeport reserves TCP ports of 127.0.0.1 for processes that will listen on them later.
//
// A TCP port is reserved by binding the UDP port of the same number. Such a reservation needs no file, and ends with its process
// at the latest. Only programs that use this package respect it.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
)

// Choose takes ports from First up to Last, below those that the kernel gives to outgoing connections.
const (
	First = 20_000
	Last  = 32_000
)

// Address returns the address of a port.
func Address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Set holds reservations until it is closed. Its zero value is empty. It is not safe for concurrent use.
type Set struct{ held map[int]net.PacketConn }

// Choose reserves a random port that is neither in use nor reserved.
func (s *Set) Choose() (port int, err error) {
	for range 100 {
		if port = First + rand.IntN(Last-First); s.held[port] != nil {
			continue
		}
		if err = s.Reserve(port); err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port on 127.0.0.1: %w", err)
}

// Reserve adds a port to the set. It fails if the port is in use or in another set.
func (s *Set) Reserve(port int) error {
	if s.held[port] != nil {
		return checkUnused(port)
	}
	udp, err := net.ListenPacket("udp", Address(port))
	if err != nil {
		return err
	}
	if err := checkUnused(port); err != nil {
		return errors.Join(err, udp.Close())
	}
	if s.held == nil {
		s.held = map[int]net.PacketConn{}
	}
	s.held[port] = udp
	return nil
}

func checkUnused(port int) error {
	l, err := net.Listen("tcp", Address(port))
	if err != nil {
		return err
	}
	return l.Close()
}

// Close ends all reservations.
func (s *Set) Close() (err error) {
	for _, udp := range s.held {
		err = errors.Join(err, udp.Close())
	}
	clear(s.held)
	return err
}
