package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/client"
)

// renewable is a system whose members can be replaced while it runs.
type renewable interface {
	system
	// replace has a new server, with its data below dir, join the others and get a vote.
	// Then it removes the i-th, whose place the new one takes.
	replace(ctx context.Context, dir string, i int) error
}

const (
	// replacePause is between two replacements, so that clients learn of the new servers
	// before they have lost all others: Kvorum's look every ten seconds.
	replacePause = 6 * time.Second
	// etcdFollowEvery is how often etcd's clients look. By themselves they never do.
	etcdFollowEvery = 5 * time.Second
	// endTimeout bounds how long a server may run after it was removed.
	endTimeout = 30 * time.Second
)

// replaceAll replaces all members under load, the leader first.
func (b *bench) replaceAll(ctx context.Context, s renewable) (r result, err error) {
	leader, err := s.leader(ctx)
	if err != nil {
		return r, err
	}
	w, err := b.startWriters(ctx, s, following)
	if err != nil {
		return r, err
	}
	defer w.stop()
	began := time.Now()
	for n := range 3 {
		if n > 0 {
			wait.Sleep(ctx, replacePause)
		}
		if err := s.replace(ctx, b.home, (leader+n)%3); err != nil {
			return r, err
		}
	}
	return w.since(ctx, began), s.ready(ctx)
}

// newName is one that no server had: nobody had its port.
func newName(kind, address string) string {
	_, port, _ := strings.Cut(address, ":")
	return kind + "-" + port
}

func (k *kvorum) replace(ctx context.Context, dir string, i int) error {
	ports, err := freePorts(4)
	if err != nil {
		return err
	}
	c, err := client.Connect(ctx, strings.Join(k.urls, ","))
	if err != nil {
		return err
	}
	defer c.Close()
	old, name := k.group.procs[i], newName("node", ports[0])
	node := process.Node{Name: name, DataDir: filepath.Join(dir, name), SecretFile: filepath.Join(dir, "secret"), PeerListen: ports[0], RouteListen: ports[1], Listen: ports[2]}
	p := k.group.add(dir, name, append([]string{filepath.Join(k.bin, "kvorum-node"), "--pprof-listen", ports[3]}, node.JoinArgs(k.urls)...)...)
	if err := p.Start(); err != nil {
		return err
	}
	votes := func(m *client.Member) bool { return m.Name == name && !m.Learner }
	err = poll(startTimeout, name+" to vote", func() bool {
		now, err := c.Members(ctx)
		return err == nil && slices.ContainsFunc(now.Members, votes)
	})
	if err != nil {
		return err
	}
	if _, err := c.RemoveMember(ctx, &client.Member{Name: old.name}); err != nil {
		return err
	}
	delete(k.profiled, old.name)
	k.urls[i], k.profiled[name] = "nats://"+ports[2], ports[3]
	return k.group.swap(i)
}

// replace takes the steps that etcd's documentation recommends: the new member is a learner
// until it has caught up.
func (e *etcd) replace(ctx context.Context, dir string, i int) error {
	ports, err := freePorts(2)
	if err != nil {
		return err
	}
	c, err := dialEtcd(e.urls)
	if err != nil {
		return err
	}
	defer c.Close()
	peer, url := "http://"+ports[0], "http://"+ports[1]
	var added *clientv3.MemberAddResponse
	err = retryMemberChange(ctx, "etcd to accept a member", nil, func(ctx context.Context) (err error) {
		added, err = c.MemberAddAsLearner(ctx, []string{peer})
		return err
	})
	if err != nil {
		return err
	}
	old, name := e.group.procs[i], newName("m", ports[0])
	members, gone := []string{name + "=" + peer}, uint64(0)
	for _, m := range added.Members {
		if m.ID != added.Member.ID {
			members = append(members, m.Name+"="+m.PeerURLs[0])
		}
		if m.Name == old.name {
			gone = m.ID
		}
	}
	p := e.group.add(dir, name, e.command(dir, name, peer, url, members, "existing")...)
	if err := p.Start(); err != nil {
		return err
	}
	err = retryMemberChange(ctx, name+" to vote", rpctypes.ErrMemberNotLearner, func(ctx context.Context) error {
		_, err := c.MemberPromote(ctx, added.Member.ID)
		return err
	})
	if err != nil {
		return err
	}
	err = retryMemberChange(ctx, old.name+" to be removed", rpctypes.ErrMemberNotFound, func(ctx context.Context) error {
		_, err := c.MemberRemove(ctx, gone)
		return err
	})
	if err != nil {
		return err
	}
	e.urls[i] = url
	return e.group.swap(i)
}

// retryMemberChange repeats a call until it succeeds or fails with done. etcd refuses changes until a
// learner has caught up and all members have been connected for five seconds.
func retryMemberChange(ctx context.Context, what string, done error, call func(context.Context) error) error {
	var last error
	err := poll(startTimeout/2, what, func() bool {
		once, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		last = call(once)
		return last == nil || errors.Is(last, done)
	})
	if err != nil {
		return errors.Join(err, last)
	}
	return nil
}
