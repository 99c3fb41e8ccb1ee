package neighbours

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

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

const (
	quietTTL      = 5 * time.Second
	quietInterval = 5 * time.Millisecond // between requests
	quietPatience = 3 * time.Second      // the timeout of a request, a check or an event
	quietKey      = drivers.Prefix + "quiet"
	quietLock     = drivers.Prefix + "lock"
)

// neighbour is a well-behaved client: it holds a lock, watches a key, and puts and gets it at a fixed rate.
type neighbour struct {
	session drivers.Session
	// keyValue is its connection to the KeyValue API, if there is one.
	keyValue drivers.Session
	// checks are keyed by what they verify, such as "lease" or "lock". A check fails if the neighbour has lost that.
	checks map[string]func(context.Context) error
	errs   stats.Tally

	mu           sync.Mutex
	sent         int
	acknowledged []string       // the values of all acknowledged puts
	events       map[string]int // the number of events with each value
	// The newest revisions of both watches. A KeyValue watch may skip values that were replaced.
	revision, keyValueRevision int64
}

func (q *neighbour) begin(ctx context.Context) error {
	q.events = map[string]int{}
	err := q.session.Watch(ctx, 0, quietKey, func(revision int64, value []byte) {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.events[string(value)]++
		q.revision = revision
	})
	if err == nil && q.keyValue != nil {
		context.AfterFunc(ctx, q.keyValue.Close)
		err = q.keyValue.Watch(ctx, 0, strings.TrimPrefix(quietKey, drivers.Prefix), func(revision int64, _ []byte) {
			q.mu.Lock()
			defer q.mu.Unlock()
			q.keyValueRevision = revision
		})
	}
	return errors.Join(err, q.session.Do(ctx, drivers.Put, 0, quietKey, nil))
}

// load sends requests while during runs, without waiting for earlier ones, and times each from when it was due.
func (q *neighbour) load(ctx context.Context, during func()) stats.Latency {
	all := stats.Steadily(quietInterval, func(n int) { q.request(ctx, q.sent+n) }, during)
	q.sent += int(all.TotalCount())
	return all.Summary()
}

// request sends request number n: a put if n is even, and a get otherwise. On Kvorum, every second pair of
// requests goes through the KeyValue API.
func (q *neighbour) request(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, quietPatience)
	defer cancel()
	s, key, k, value := q.session, quietKey, []drivers.Kind{drivers.Put, drivers.Get}[n%2], strconv.Itoa(n)
	if q.keyValue != nil && n%4 >= 2 {
		s, key = q.keyValue, strings.TrimPrefix(key, drivers.Prefix)
	}
	if err := s.Do(ctx, k, 0, key, []byte(value)); err != nil {
		q.errs.Add(err)
	} else if k == drivers.Put {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.acknowledged = append(q.acknowledged, value)
	}
}

// losses names what the neighbour has lost. The reasons go to stderr.
func (q *neighbour) losses(ctx context.Context) (lost []string) {
	if q.errs.Count > 0 {
		fmt.Fprintln(os.Stderr, "  requests:", q.errs.Texts)
		lost = append(lost, fmt.Sprint(q.errs.Count, " requests"))
	}
	checks := maps.Clone(q.checks)
	checks["events"] = func(ctx context.Context) error { return wait.Retry(ctx, 10*time.Millisecond, q.checkEvents) }
	names := slices.Sorted(maps.Keys(checks))
	errs := make([]error, len(names))
	ctx, cancel := context.WithTimeout(ctx, quietPatience)
	defer cancel()
	_ = procs.InParallel(len(names), func(i int) error { errs[i] = checks[names[i]](ctx); return nil })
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

func (n *sharedKvorum) neighbour(ctx context.Context, url string) (*neighbour, error) {
	c, err := client.Connect(ctx, loginURL(url, drivers.BenchUser), client.GivenServersOnly())
	if err != nil {
		return nil, err
	}
	q := &neighbour{session: &drivers.KvorumSession{Clients: []*client.Client{c}}}
	if q.keyValue, err = drivers.OpenKeyValue(ctx, []string{loginURL(url, drivers.BenchUser)}, 1); err != nil {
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
		return c.Put(ctx, drivers.Prefix+"once", nil, client.MsgID("once"))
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
			root, err := client.Connect(ctx, loginURL(url, drivers.RootUser), client.GivenServersOnly())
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
	cfg := drivers.EtcdConfig([]string{url})
	cfg.Context, cfg.Username, cfg.Password, cfg.MaxCallSendMsgSize = ctx, user, user, 2*refusedBytes
	return clientv3.New(cfg)
}

func (e *sharedEtcd) neighbour(ctx context.Context, url string) (*neighbour, error) {
	c, err := loginEtcd(ctx, url, drivers.BenchUser)
	if err != nil {
		return nil, err
	}
	lease, err := concurrency.NewSession(c, concurrency.WithTTL(int(quietTTL.Seconds())))
	if err != nil {
		return nil, err
	}
	lock := concurrency.NewMutex(lease, quietLock)
	q := &neighbour{session: &drivers.EtcdSession{Clients: []*clientv3.Client{c}}, checks: map[string]func(context.Context) error{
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
			root, err := loginEtcd(ctx, url, drivers.RootUser)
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
