package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// founded: the folder holds a cluster.
func founded(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, savedFile))
	return err == nil
}

// resize has n nodes belong to the cluster, the first ones. New ones join it by themselves
// when they are started; settle removes the others.
func (l *layout) resize(n int) error {
	for i := len(l.nodes()); i < min(n, len(l.ports)); i++ {
		if l.leaves(i) {
			return fmt.Errorf("%s has not left the cluster yet: first run kvorum dev without --nodes until it is ready", name(i))
		}
	}
	for ; len(l.ports) < n; l.joined++ {
		l.ports = append(l.ports, nodePorts{})
	}
	l.former = len(l.ports) - n
	return nil
}

// change is resize while the nodes run. After an error, nothing has changed.
func (l *layout) change(opts options, n int) error {
	before := *l
	err := l.resize(n)
	if err == nil {
		err = l.choosePorts(opts, len(before.nodes()))
	}
	if err == nil {
		err = l.save()
	}
	if err == nil {
		err = l.saveSecrets(len(before.ports))
	}
	if err != nil {
		*l = before
	}
	return err
}

// settle removes the nodes that are to leave, the last one first, from the cluster and from
// the data folder. Whom the cluster does not let go stays. It passes on what the cluster
// says about an even number.
func (l *layout) settle(ctx context.Context, stderr io.Writer) error {
	c, err := l.connect(ctx, strings.Join(l.urls(), ","))
	if err != nil {
		return err
	}
	defer c.Close()
	for i := len(l.ports) - 1; i >= len(l.nodes()); i-- {
		if l.leaves(i) {
			if err := l.remove(ctx, c, i); err != nil {
				return err
			}
		}
	}
	if len(l.nodes())%2 != 0 {
		return nil
	}
	now, err := c.Members(ctx)
	if now.GetWarning() != "" {
		fmt.Fprintf(stderr, "kvorum dev: %s\n", now.GetWarning())
	}
	return err
}

// remove returns when node i has ended. One that was about to join may do so in between,
// and is removed then.
func (l *layout) remove(ctx context.Context, c *client.Client, i int) error {
	for there := true; there; there = l.hasProcess(name(i)) {
		err := c.Call(ctx, api.SubjectMemberRemove, &kvpb.MemberRemoveRequest{Name: name(i)}, new(kvpb.MembersResponse))
		if errors.Is(err, client.ErrTimeout) && !isMember(ctx, c, name(i)) {
			err = nil
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err() // the next start goes on
		case err != nil && !errors.Is(err, client.ErrNotFound):
			l.former = len(l.ports) - i - 1
			return errors.Join(fmt.Errorf("cannot remove %s: %w", name(i), err), l.save())
		}
		time.Sleep(readyPoll)
	}
	// In one step: half a folder would be a damaged node at the next start.
	gone := l.folder(i) + ".removed"
	return errors.Join(os.RemoveAll(gone), os.Rename(l.folder(i), gone), os.RemoveAll(gone))
}

// lateEffect is how long a request to remove a node may take effect without an answer.
const lateEffect = 2 * time.Second

// isMember tells whether a node is still one after that.
func isMember(ctx context.Context, c *client.Client, name string) bool {
	for began := time.Now(); time.Since(began) < lateEffect; time.Sleep(readyPoll) {
		now, err := c.Members(ctx)
		if err == nil && !slices.ContainsFunc(now.GetMembers(), func(m *client.Member) bool { return m.GetName() == name }) {
			return false
		}
	}
	return true
}

// hasProcess: a node runs, whoever has started it.
func (l *layout) hasProcess(name string) bool {
	_, err := os.Stat(filepath.Join(l.dir, name+".pid"))
	return err == nil || named(l.strays(processes()), name)
}
