//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// The bystanders follow a prefix that the large delete does not touch.
const (
	bystanderPrefix  = "/bystander/"
	bystanderKey     = bystanderPrefix + "key"
	bystanderSubject = "kvwatch.bystander.>"
)

// bystander records the revisions that one subscription or watch delivers.
type bystander struct {
	name string

	mu        sync.Mutex
	revisions map[int64]bool
	ended     error
}

func (b *bystander) record(revision int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.revisions[revision] = true
}

func (b *bystander) end(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ended = err
}

// has reports whether a revision was delivered, and returns the error that has ended the watch.
func (b *bystander) has(revision int64) (bool, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.revisions[revision], b.ended
}

// bystanders are a plain subscriber, a native watch, and an etcd watch at each gateway.
type bystanders []*bystander

func (all *bystanders) add(name string) *bystander {
	b := &bystander{name: name, revisions: map[int64]bool{}}
	*all = append(*all, b)
	return b
}

// startBystanders starts bystanders that run until ctx ends.
func (c *cluster) startBystanders(ctx context.Context) (all bystanders, err error) {
	cl, err := c.connect(ctx, c.urls(), client.Timeout(healPatience))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, cl.Close)
	plain := all.add("the plain subscriber")
	_, err = cl.Conn().Subscribe(bystanderSubject, func(m *nats.Msg) {
		revision, err := strconv.ParseInt(m.Header.Get(api.HeaderRevision), 10, 64)
		if err != nil {
			plain.end(err)
		}
		plain.record(revision)
	})
	if err != nil {
		return nil, err
	}
	watch, err := cl.Watch(ctx, client.Prefix(bystanderPrefix))
	if err != nil {
		return nil, err
	}
	go all.add("the native watch").followNative(ctx, watch)
	for _, endpoint := range c.endpoints() {
		go all.add("the etcd watch at "+endpoint).followEtcd(ctx, c.dialEtcd([]string{endpoint}))
	}
	return all, nil
}

func (b *bystander) followNative(ctx context.Context, watch *client.Watcher) {
	for {
		r, err := watch.Next(ctx)
		if err != nil {
			b.end(err)
			return
		}
		b.record(r.Revision)
	}
}

func (b *bystander) followEtcd(ctx context.Context, etcd *clientv3.Client) {
	defer func() { _ = etcd.Close() }() // it returns the error of its own context
	for response := range etcd.Watch(ctx, bystanderPrefix, clientv3.WithPrefix()) {
		if err := response.Err(); err != nil {
			b.end(err)
			return
		}
		for _, e := range response.Events {
			b.record(e.Kv.ModRevision)
		}
	}
	b.end(errors.New("the channel was closed"))
}

// missing returns an error for each bystander that has not got a revision.
func (all bystanders) missing(revision int64) (errs []error) {
	for _, b := range all {
		switch delivered, ended := b.has(revision); {
		case ended != nil:
			errs = append(errs, fmt.Errorf("%s has ended: %w", b.name, ended))
		case !delivered:
			errs = append(errs, fmt.Errorf("%s has not got revision %d", b.name, revision))
		}
	}
	return errs
}

// reached reports whether each bystander has got one of some revisions, or has ended.
func (all bystanders) reached(revisions []int64) bool {
	for _, b := range all {
		found := false
		for _, revision := range revisions {
			delivered, ended := b.has(revision)
			found = found || delivered || ended != nil
		}
		if !found {
			return false
		}
	}
	return true
}
