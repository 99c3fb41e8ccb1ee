package etcdlimits

import (
	"context"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

type limitedStore struct {
	Store
	limits *kvpb.Limits
}

func (s limitedStore) Identify(context.Context, string) (*kvpb.AuthStatusResponse, error) {
	return &kvpb.AuthStatusResponse{User: "app", Limits: s.limits}, nil
}

type oneWatch struct{ Watches }

func (oneWatch) Len() int { return 1 }

// cutOff makes a socket drop all that it receives, as if its machine were gone.
func cutOff(t *testing.T, c net.Conn) {
	t.Helper()
	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	must.OK(t, must.In(t).Get(c.(*net.TCPConn).SyscallConn()).Control(func(fd uintptr) {
		must.OK(t, unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll))
	}))
}

// At either limit, a dead connection makes room for a newcomer, and an idle one does not.
func TestDeadConnectionsMakeRoom(t *testing.T) {
	for name, limits := range map[string]*kvpb.Limits{"connections": {Connections: 2}, "watches": {Watches: 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, r := waittest.Context(t), NewRegistry("g.etcd", limitedStore{limits: limits})
			listener := r.Listen(must.In(t).Get(net.Listen("tcp", "127.0.0.1:0")))
			defer listener.Close()
			watch := func() (client net.Conn, server *Conn, admitted bool) {
				client = must.In(t).Get(net.Dial("tcp", listener.Addr().String()))
				server = must.In(t).Get(listener.Accept()).(*Conn)
				t.Cleanup(func() { client.Close(); server.Close() })
				if _, err := r.Call(ctx, server.address, "token"); err != nil {
					return client, server, false
				}
				stream := r.Watching(server.address, "token", noWatch{})
				stream.Create(ctx, func() { stream.watches, admitted = oneWatch{}, true })
				return client, server, admitted
			}
			_, idle, _ := watch()
			gone, dead, _ := watch()
			cutOff(t, gone)
			wait.Until(ctx, func() bool { return silence(dead.Conn.(*net.TCPConn)) > 2*probeEvery })
			if _, _, admitted := watch(); !admitted || r.find(dead.address) != nil || r.find(idle.address) == nil {
				t.Errorf("the newcomer is admitted: %v; the dead connection is open: %v", admitted, r.find(dead.address) != nil)
			}
			if _, _, admitted := watch(); admitted {
				t.Error("a third one is admitted")
			}
		})
	}
}

type noWatch struct{ Watches }

func (noWatch) Len() int { return 0 }
