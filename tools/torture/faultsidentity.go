//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/idwindow"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// These faults deliver a request late, to another cluster, or with an old password.

// stock connects a stock NATS client to one node.
func (f *fault) stock(n *node, options ...nats.Option) (nc *nats.Conn, err error) {
	err = f.c.until(f.ctx, "a connection to "+n.Name(), func() (err error) {
		nc, err = nats.Connect(n.url(), slices.Concat(f.c.login, options)...)
		return err
	})
	return nc, err
}

// succeeds sends a request once.
func succeeds(nc *nats.Conn, m *nats.Msg) error {
	reply, err := nc.RequestMsg(m, 2*time.Second)
	if err != nil {
		return err
	}
	if e := api.ParseError(reply.Header, reply.Data); e != nil {
		return e
	}
	return nil
}

// lateWrite pauses a node with a write in its socket, until the store has forgotten the id of that write's repeat.
func (f *fault) lateWrite() error {
	nodes := f.c.present()
	paused := pick(f, nodes)
	held, err := f.stock(paused, nats.NoReconnect())
	if err != nil {
		return err
	}
	defer held.Close()
	other, err := f.stock(nodes[(slices.Index(nodes, paused)+1)%len(nodes)])
	if err != nil {
		return err
	}
	defer other.Close()
	id := fmt.Sprint(f.rng.Uint64())
	put := &nats.Msg{Subject: api.SubjectPut + "service.late." + id, Header: nats.Header{api.HeaderMsgID: {id}}}

	paused.Pause()
	ctx, cancel := context.WithTimeout(f.ctx, 3*healPatience)
	defer cancel()
	err = errors.Join(held.PublishMsg(put), f.c.until(ctx, "the repeat", func() error { return succeeds(other, put) }), idwindow.Overflow(ctx, other))
	paused.Continue()
	if err = errors.Join(err, f.c.healthy(ctx)); err != nil {
		return f.unlessInterrupted(err)
	}
	kv, err := f.c.admin.Get(ctx, serviceKeys+"late/"+id)
	if err == nil && kv.Version != 1 {
		return fmt.Errorf("one put was applied %d times", kv.Version)
	}
	return f.unlessInterrupted(err)
}

// twin restores the backup under the leader's name, with the cluster's secret and token. The copy runs at the free place,
// which a replaced node may have had, and dials the routes of all nodes.
func (f *fault) twin() error {
	at, err := f.c.free()
	if err != nil {
		return err
	}
	n := process.Node{Name: f.leader().Name(), DataDir: filepath.Join(f.c.dir, "twin"), SecretFile: f.c.secret, PeerListen: at.peer, RouteListen: at.route}
	if n.Listen = at.leaf; at.host != nil { // clients know the place's own port, and follow a cluster that replaces theirs
		n.Listen = net.JoinHostPort(at.host.Address, "4223")
	}
	alone := []process.Node{n}
	routes := strings.Join(of(f.c.places, func(p *place) string { return p.route }), ",")
	twin := f.c.process("twin", "kvorum-node", at.host, append(n.Args(alone, alone), "--routes", routes))
	restore := exec.Command(twin.Path, slices.Concat([]string{"restore"}, f.c.backupArgs(f.c.backupLocation()), n.Identity(alone))...)
	defer twin.Kill()
	if err := errors.Join(os.RemoveAll(n.DataDir), runCommand(restore), twin.Start()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(f.ctx, healPatience)
	defer cancel()
	cl, err := f.c.connect(ctx, "nats://"+n.Listen, client.GivenServersOnly())
	if err != nil {
		return f.unlessInterrupted(err)
	}
	defer cl.Close()
	for range 10 {
		if _, err := cl.Put(ctx, "/twin", nil); err != nil {
			return f.unlessInterrupted(fmt.Errorf("a write to the twin: %w", err))
		}
		f.hold(100*time.Millisecond, time.Second)
	}
	twin.Kill()
	if _, err := f.c.admin.Get(ctx, "/twin"); api.KindOf(err) != api.KindNotFound {
		return f.unlessInterrupted(cmp.Or(err, errors.New("the cluster has applied a write of its twin")))
	}
	if !strings.Contains(twin.Log(), "another cluster") {
		return f.unlessInterrupted(errors.New("the twin has logged no contact with the cluster"))
	}
	return nil
}

// oldPassword changes a password while a follower is cut off from its peers, or its disk hangs. That node must serve
// nothing for the old password, and must come to accept the new one.
func (f *fault) oldPassword() error {
	const name = "changing"
	ctx, cancel := context.WithTimeout(f.ctx, healPatience)
	defer cancel()
	if _, err := f.c.admin.ChangeUsers(ctx, client.AddUser(&client.Login{Name: name, Password: "old"}), client.GrantRole(name, rootName)); err != nil {
		return f.unlessInterrupted(err)
	}
	n := f.follower()
	before, err := f.stock(n, nats.UserInfo(name, "old"), nats.NoReconnect())
	if err != nil {
		return f.unlessInterrupted(err)
	}
	defer before.Close()
	if err := f.stall(n); err != nil {
		return err
	}
	f.hold(0, 3*time.Second)
	if _, err := f.c.admin.ChangeUsers(ctx, client.SetLogin(&client.Login{Name: name, Password: "new"})); err != nil {
		return f.unlessInterrupted(err)
	}
	conns := []*nats.Conn{before}
	if after, err := nats.Connect(n.url(), nats.UserInfo(name, "old"), nats.NoReconnect()); err == nil {
		defer after.Close()
		conns = append(conns, after)
	}
	for _, nc := range conns {
		for _, subject := range []string{api.SubjectPut + name, api.SubjectList + "." + name} {
			if succeeds(nc, &nats.Msg{Subject: subject}) == nil {
				return fmt.Errorf("%s has served %s for the old password", n.Name(), subject)
			}
		}
	}
	if !wait.Until(ctx, before.IsClosed) {
		return f.unlessInterrupted(fmt.Errorf("%s keeps a connection of the old password, which gets events", n.Name()))
	}
	current, err := f.stock(n, nats.UserInfo(name, "new"))
	if err == nil {
		current.Close()
		_, err = f.c.admin.ChangeUsers(ctx, client.DeleteUser(name))
	}
	return f.unlessInterrupted(err)
}

// stall keeps a node from applying the log until the cluster is healed. Its client bus keeps working.
func (f *fault) stall(n *node) (err error) {
	if f.rng.IntN(2) == 0 {
		f.note("its disk hangs")
		n.disk.hang(true)
		return nil
	}
	f.note("its peer bus is cut")
	for _, other := range f.c.present() {
		if other != n {
			err = errors.Join(err, f.c.net.Drop(n.host, other.host.Address, peerPort))
		}
	}
	return err
}
