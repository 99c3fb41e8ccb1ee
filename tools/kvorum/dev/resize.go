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

// founded reports whether a data directory holds a cluster.
func founded(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, savedFile))
	return err == nil
}

// resize changes the layout so that the first n nodes belong to the cluster. New nodes join by themselves when they are started,
// and settle removes the surplus nodes.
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

// change resizes the layout of a running cluster, and prepares the ports and files of new nodes. After an error, l is unchanged.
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

// settle removes the surplus nodes, the last one first, from the cluster and from the data directory. A node whose removal the
// cluster refuses stays a member. If the number of nodes is even, settle prints the cluster's warning about that.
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

// remove removes node i from the cluster, waits until its process has exited, and deletes its data. While it waits, it repeats
// the removal request, because a node that was about to join may still join.
func (l *layout) remove(ctx context.Context, c *client.Client, i int) error {
	for there := true; there; there = l.hasProcess(name(i)) {
		err := c.Call(ctx, api.SubjectMemberRemove, &kvpb.MemberRemoveRequest{Name: name(i)}, new(kvpb.MembersResponse))
		if errors.Is(err, client.ErrTimeout) && !isMember(ctx, c, name(i)) {
			err = nil
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err() // the next start continues the removal
		case err != nil && !errors.Is(err, client.ErrNotFound):
			l.former = len(l.ports) - i - 1
			return errors.Join(fmt.Errorf("cannot remove %s: %w", name(i), err), l.save())
		}
		time.Sleep(readyPoll)
	}
	// Rename the directory first, because a partly deleted directory would be a damaged node at the next start.
	gone := l.folder(i) + ".removed"
	return errors.Join(os.RemoveAll(gone), os.Rename(l.folder(i), gone), os.RemoveAll(gone))
}

// lateEffect is how long to wait for a removal to take effect after its request has timed out.
const lateEffect = 2 * time.Second

// isMember waits up to lateEffect for a node to leave the cluster, and reports whether it is still a member.
func isMember(ctx context.Context, c *client.Client, name string) bool {
	for began := time.Now(); time.Since(began) < lateEffect; time.Sleep(readyPoll) {
		now, err := c.Members(ctx)
		if err == nil && !slices.ContainsFunc(now.GetMembers(), func(m *client.Member) bool { return m.GetName() == name }) {
			return false
		}
	}
	return true
}

// hasProcess reports whether a node is running, whether this kvorum dev or the user has started it.
func (l *layout) hasProcess(name string) bool {
	_, err := os.Stat(filepath.Join(l.dir, name+".pid"))
	return err == nil || named(l.strays(processes()), name)
}
