package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	quietTTL      = 5 * time.Second
	quietInterval = 5 * time.Millisecond // between requests
	quietPatience = 3 * time.Second      // for a request, a check or an event
	quietKey      = prefix + "quiet"
	quietLock     = prefix + "lock"
)

// neighbour is a well-behaved client: it holds a lock, watches a key, and puts and gets it at a fixed rate.
type neighbour struct {
	session session
	// keyValue is its connection to the KeyValue API, if there is one.
	keyValue session
	// checks fail if the neighbour has lost what they are named after.
	checks map[string]func(context.Context) error
	errs   tally

	mu           sync.Mutex
	sent         int
	acknowledged []string       // values
	events       map[string]int // by value
	// The newest revisions of both watches. A KeyValue watch may skip values that were replaced.
	revision, keyValueRevision int64
}

func (q *neighbour) begin(ctx context.Context) error {
	q.events = map[string]int{}
	err := q.session.watch(ctx, 0, quietKey, func(revision int64, value []byte) {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.events[string(value)]++
		q.revision = revision
	})
	if err == nil && q.keyValue != nil {
		context.AfterFunc(ctx, q.keyValue.close)
		err = q.keyValue.watch(ctx, 0, strings.TrimPrefix(quietKey, prefix), func(revision int64, _ []byte) {
			q.mu.Lock()
			defer q.mu.Unlock()
			q.keyValueRevision = revision
		})
	}
	return errors.Join(err, q.session.do(ctx, put, 0, quietKey, nil))
}

// load sends requests while during runs, without waiting for earlier ones, and times each from when it was due.
func (q *neighbour) load(ctx context.Context, during func()) latency {
	all := steadily(quietInterval, func(n int) { q.request(ctx, q.sent+n) }, during)
	q.sent += int(all.TotalCount())
	return all.summary()
}

// request is a put or a get in turn. Every other pair goes through the KeyValue API.
func (q *neighbour) request(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, quietPatience)
	defer cancel()
	s, key, k, value := q.session, quietKey, []kind{put, get}[n%2], strconv.Itoa(n)
	if q.keyValue != nil && n%4 >= 2 {
		s, key = q.keyValue, strings.TrimPrefix(key, prefix)
	}
	if err := s.do(ctx, k, 0, key, []byte(value)); err != nil {
		q.errs.add(err)
	} else if k == put {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.acknowledged = append(q.acknowledged, value)
	}
}

// losses names what the neighbour has lost. The reasons go to stderr.
func (q *neighbour) losses(ctx context.Context) (lost []string) {
	if q.errs.count > 0 {
		fmt.Fprintln(os.Stderr, "  requests:", q.errs.texts)
		lost = append(lost, fmt.Sprint(q.errs.count, " requests"))
	}
	checks := maps.Clone(q.checks)
	checks["events"] = func(ctx context.Context) error { return wait.Retry(ctx, 10*time.Millisecond, q.checkEvents) }
	names := slices.Sorted(maps.Keys(checks))
	errs := make([]error, len(names))
	ctx, cancel := context.WithTimeout(ctx, quietPatience)
	defer cancel()
	_ = inParallel(len(names), func(i int) error { errs[i] = checks[names[i]](ctx); return nil })
	for i, err := range errs {
		if err != nil {
			fmt.Fprintf(os.Stderr, "  %s: %v\n", names[i], err)
			lost = append(lost, names[i])
		}
	}
	return lost
}

// checkEvents fails unless every acknowledged put had exactly one event.
func (q *neighbour) checkEvents() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, value := range q.acknowledged {
		if n := q.events[value]; n != 1 {
			return fmt.Errorf("put %s had %d events", value, n)
		}
	}
	if q.keyValue != nil && q.keyValueRevision < q.revision {
		return fmt.Errorf("the KeyValue watch is at revision %d, not %d", q.keyValueRevision, q.revision)
	}
	return nil
}

// loginURL adds a user, whose password is its name, to a NATS URL.
func loginURL(url, user string) string {
	return strings.Replace(url, "://", "://"+user+":"+user+"@", 1)
}

func (n *natsKV) neighbour(ctx context.Context, url string) (*neighbour, error) {
	c, err := client.Connect(ctx, loginURL(url, benchUser), client.GivenServersOnly())
	if err != nil {
		return nil, err
	}
	q := &neighbour{session: &kvorumSession{clients: []*client.Client{c}}}
	if q.keyValue, err = openKeyValue(ctx, []string{loginURL(url, benchUser)}, 1); err != nil {
		return nil, err
	}
	lease, err := c.NewSession(ctx, client.SessionTTL(quietTTL))
	if err != nil {
		return nil, err
	}
	fence, err := client.NewMutex(lease, quietLock).Lock(ctx)
	if err != nil {
		return nil, err
	}
	once := func(ctx context.Context) (*client.PutResult, error) {
		return c.Put(ctx, prefix+"once", nil, client.MsgID("once"))
	}
	first, err := once(ctx)
	if err != nil {
		return nil, err
	}
	q.checks = map[string]func(context.Context) error{
		"lease": func(ctx context.Context) error {
			_, err := c.LeaseInfo(ctx, lease.Lease(), false)
			return errors.Join(err, lease.Err())
		},
		"lock": func(ctx context.Context) error {
			if res, err := c.Txn().If(client.LockHeld(quietLock, fence)).Commit(ctx); err != nil || !res.Succeeded {
				return errors.Join(errLockLost, err)
			}
			_, err := client.NewMutex(lease, quietLock+"2").Lock(ctx)
			return err
		},
		"message id": func(ctx context.Context) error {
			again, err := once(ctx)
			if err == nil && again.Revision != first.Revision {
				return errors.New("a retry was applied again")
			}
			return err
		},
		"root's login": func(ctx context.Context) error {
			root, err := client.Connect(ctx, loginURL(url, rootUser), client.GivenServersOnly())
			if err != nil {
				return err
			}
			defer root.Close()
			_, err = root.Users(ctx)
			return err
		},
	}
	return q, q.begin(ctx)
}

var errLockLost = errors.New("the lock is not confirmed")

// loginEtcd connects as a user whose password is its name. Requests of any size are sent.
func loginEtcd(ctx context.Context, url, user string) (*clientv3.Client, error) {
	cfg := etcdConfig([]string{url})
	cfg.Context, cfg.Username, cfg.Password, cfg.MaxCallSendMsgSize = ctx, user, user, 2*refusedBytes
	return clientv3.New(cfg)
}

func (e *etcd) neighbour(ctx context.Context, url string) (*neighbour, error) {
	c, err := loginEtcd(ctx, url, benchUser)
	if err != nil {
		return nil, err
	}
	lease, err := concurrency.NewSession(c, concurrency.WithTTL(int(quietTTL.Seconds())))
	if err != nil {
		return nil, err
	}
	lock := concurrency.NewMutex(lease, quietLock)
	q := &neighbour{session: &etcdSession{clients: []*clientv3.Client{c}}, checks: map[string]func(context.Context) error{
		"lease": func(ctx context.Context) error {
			_, err := c.KeepAliveOnce(ctx, lease.Lease())
			return err
		},
		"lock": func(ctx context.Context) error {
			if res, err := c.Txn(ctx).If(lock.IsOwner()).Commit(); err != nil || !res.Succeeded {
				return errors.Join(errLockLost, err)
			}
			return concurrency.NewMutex(lease, quietLock+"2").Lock(ctx)
		},
		"root's login": func(ctx context.Context) error {
			root, err := loginEtcd(ctx, url, rootUser)
			if err != nil {
				return err
			}
			defer root.Close()
			_, err = root.UserList(ctx)
			return err
		},
	}}
	return q, errors.Join(lock.Lock(ctx), q.begin(ctx))
}
