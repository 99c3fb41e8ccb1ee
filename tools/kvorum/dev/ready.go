package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	readyPoll = 50 * time.Millisecond
	// readyPatience bounds one look at one node.
	readyPatience = 3 * time.Second
	// readyReport is how often the user is told what is still missing.
	readyReport = 10 * time.Second
)

// waitReady waits until the cluster does its job: through every node it answers
// a linearizable read and the fan-out answers, and so does etcd's API. It has no
// limit of its own, because a node may have much to recover, but tells what it
// waits for.
func waitReady(ctx context.Context, l *layout, stderr io.Writer) error {
	report := time.NewTicker(readyReport)
	defer report.Stop()
	for {
		err := checkReady(ctx, l)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-report.C:
			fmt.Fprintf(stderr, "kvorum dev: not ready yet: %v; the logs are in %s\n", err, l.dir)
		case <-time.After(readyPoll):
		}
	}
}

// checkReady is one look at the cluster, through every node: a client of any
// must be served, and a node may have no route to the others yet.
func checkReady(ctx context.Context, l *layout) error {
	for i, url := range l.urls() {
		if err := l.checkNode(ctx, url, name(i)); err != nil {
			return fmt.Errorf("%s: %w", name(i), err)
		}
	}
	if l.console != 0 {
		if err := checkWeb(ctx, directClient, "the console", l.page()+"/login"); err != nil {
			return err
		}
	}
	if l.etcd == 0 {
		return nil
	}
	web, err := l.web()
	if err != nil {
		return err
	}
	for i, url := range l.endpoints() {
		if err := checkWeb(ctx, web, name(i), url+"/readyz"); err != nil {
			return err
		}
	}
	return checkWeb(ctx, web, "the gateway", l.etcdURL(l.etcd)+"/readyz")
}

func checkWeb(ctx context.Context, web *http.Client, who, url string) error {
	ctx, cancel := context.WithTimeout(ctx, readyPatience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := web.Do(req)
	if err != nil {
		return fmt.Errorf("%s: %w", who, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s returned %s", who, url, resp.Status)
	}
	return nil
}

func (l *layout) checkNode(ctx context.Context, url, node string) error {
	ctx, cancel := context.WithTimeout(ctx, readyPatience)
	defer cancel()
	c, err := l.connect(ctx, url)
	if err != nil {
		return err
	}
	defer c.Close()
	status, err := c.StatusOf(ctx, node)
	if err != nil {
		return err
	}
	if !status.GetReady() {
		return errors.New("it is running but not ready")
	}
	if slices.ContainsFunc(status.GetMembers(), func(m *client.Member) bool { return m.GetName() == node && m.GetLearner() }) {
		return errors.New("it is a learner that is still catching up")
	}
	if _, err := c.Get(ctx, "/"); err != nil && !errors.Is(err, client.ErrNotFound) {
		return fmt.Errorf("a linearizable read: %w", err)
	}
	if l.fanouts == 0 {
		return nil
	}
	if err := c.Call(ctx, api.SubjectSync, &kvpb.SyncRequest{}, new(kvpb.SyncResponse)); err != nil {
		return fmt.Errorf("the watch fan-out: %w", err)
	}
	return nil
}
