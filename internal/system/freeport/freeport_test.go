package freeport

import (
	"net"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestReservedPort(t *testing.T) {
	var mine, other Set
	defer other.Close()
	port := must.In(t).Get(mine.Choose())
	if other.Reserve(port) == nil {
		t.Fatal("another set got the port")
	}
	must.OK(t, mine.Reserve(port))

	l := must.In(t).Get(net.Listen("tcp", Address(port)))
	if mine.Reserve(port) == nil {
		t.Error("its own set got a port in use")
	}
	must.OK(t, mine.Close())
	if other.Reserve(port) == nil {
		t.Error("another set got a port in use")
	}
	must.OK(t, l.Close())
	must.OK(t, other.Reserve(port))
}
