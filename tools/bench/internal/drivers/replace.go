package drivers

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// Renewable is a system whose members can be replaced while it runs.
type Renewable interface {
	System
	// Replace starts a new server with its data below dir, and waits until it is a voter. It then removes server
	// number i, whose position in Servers the new one takes.
	Replace(ctx context.Context, dir string, i int) error
}

// etcdFollowEvery is how often clients of etcd ask for the members. By default they never do.
const etcdFollowEvery = 5 * time.Second

// newName returns a name for a new server. It contains the server's port, which makes it unique.
func newName(kind, address string) string {
	_, port, _ := strings.Cut(address, ":")
	return kind + "-" + port
}

func (k *Kvorum) Replace(ctx context.Context, dir string, i int) error {
	ports, err := procs.FreePorts(4)
	if err != nil {
		return err
	}
	c, err := client.Connect(ctx, strings.Join(k.URLs, ","))
	if err != nil {
		return err
	}
	defer c.Close()
	old, name := k.group.Procs[i], newName("node", ports[0])
	node := process.Node{Name: name, DataDir: filepath.Join(dir, name), SecretFile: filepath.Join(dir, "secret"), PeerListen: ports[0], RouteListen: ports[1], Listen: ports[2]}
	p := k.group.Add(dir, name, append([]string{filepath.Join(k.Bin, "kvorum-node"), "--pprof-listen", ports[3]}, node.JoinArgs(k.URLs)...)...)
	if err := p.Start(); err != nil {
		return err
	}
	votes := func(m *client.Member) bool { return m.Name == name && !m.Learner }
	err = procs.Poll(StartTimeout, name+" to vote", func() bool {
		now, err := c.Members(ctx)
		return err == nil && slices.ContainsFunc(now.Members, votes)
	})
	if err != nil {
		return err
	}
	if _, err := c.RemoveMember(ctx, &client.Member{Name: old.Name}); err != nil {
		return err
	}
	delete(k.Profiled, old.Name)
	k.URLs[i], k.Profiled[name] = "nats://"+ports[2], ports[3]
	return k.group.Swap(i)
}

// Replace takes the steps that etcd's documentation recommends: the new member is a learner
// until it has caught up.
func (e *Etcd) Replace(ctx context.Context, dir string, i int) error {
	ports, err := procs.FreePorts(2)
	if err != nil {
		return err
	}
	c, err := DialEtcd(e.URLs)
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
	old, name := e.group.Procs[i], newName("m", ports[0])
	members, gone := []string{name + "=" + peer}, uint64(0)
	for _, m := range added.Members {
		if m.ID != added.Member.ID {
			members = append(members, m.Name+"="+m.PeerURLs[0])
		}
		if m.Name == old.Name {
			gone = m.ID
		}
	}
	p := e.group.Add(dir, name, e.command(dir, name, peer, url, members, "existing")...)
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
	err = retryMemberChange(ctx, old.Name+" to be removed", rpctypes.ErrMemberNotFound, func(ctx context.Context) error {
		_, err := c.MemberRemove(ctx, gone)
		return err
	})
	if err != nil {
		return err
	}
	e.URLs[i] = url
	return e.group.Swap(i)
}

// retryMemberChange repeats a call until it succeeds or returns the error done, which means that an earlier
// attempt has taken effect. etcd refuses changes until a learner has caught up and all members have been connected
// for five seconds.
func retryMemberChange(ctx context.Context, what string, done error, call func(context.Context) error) error {
	var last error
	err := procs.Poll(StartTimeout/2, what, func() bool {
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
