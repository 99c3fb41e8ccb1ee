package main

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

const (
	agedPrefix = "/aged/"
	agedPage   = 100
	// agedFactor times --time keeps one merge or scrub from dominating the CPU time of a single client.
	agedFactor = 3
)

// aging describes the history that is written below agedPrefix: a number of live keys with a number of versions
// each, and a number of deleted keys.
type aging struct {
	live, versions int
	deleted        int // keys that sort before the live ones
}

// agedRows measure one client of a store that was overwritten or emptied, and then compacted. The
// history grows with keys, the value of --keys.
func agedRows(keys int) (rows []row) {
	hot := aging{live: agedPage, versions: keys / 10}
	warm := aging{live: max(agedPage, keys/10), versions: 30}
	emptied := aging{live: agedPage, versions: 1, deleted: 2 * keys}
	for _, r := range []struct {
		name string
		aging
		op agedOp
	}{
		{"versions/list", hot, agedList(agedPage)},
		{"versions/descending", hot, agedList(agedPage, clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend))},
		{"versions/page", warm, agedList(agedPage)},
		{"versions/recent", warm, agedRecentPage},
		{"deleted/list", emptied, agedList(agedPage)},
		{"deleted/count", emptied, agedList(0, clientv3.WithCountOnly())},
		{"deleted/lock", aging{deleted: emptied.deleted}, agedLock},
	} {
		rows = append(rows, row{name: "aged-" + r.name, needs: drivers.AsKubernetes, fresh: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
			opened, err := s.Open(ctx, 1, drivers.AtLeader)
			if err != nil {
				return result{}, err
			}
			defer opened.Close()
			session := opened.(*drivers.EtcdSession)
			if err := b.age(ctx, session, r.aging); err != nil {
				return result{}, fmt.Errorf("aging the store: %w", err)
			}
			do, err := r.op(ctx, session.Of(0))
			if err != nil {
				return result{}, err
			}
			longer := *b
			longer.time *= agedFactor
			return longer.closedLoop(ctx, s.Servers(), 1, func(ctx context.Context, _, _ int) error { return do(ctx) })
		}})
	}
	return rows
}

// agedGoals require that no read of an aged range takes more CPU time than on etcd.
func agedGoals() (all []goal) {
	for _, r := range agedRows(0) {
		all = append(all, goal{r.name + ": CPU", "x etcd", false, 1, between("gateway-inside", r.name, "etcd", r.name, result.cpuPer10k)})
	}
	return all
}

// age writes a history, compacts it, and waits for the quiet time.
func (b *bench) age(ctx context.Context, session *drivers.EtcdSession, a aging) error {
	const writers, deletedPerGroup = 8, 50_000 // a group is within the limit of one deletion
	putAll := func(n int, batch []string) error { return session.PutAll(ctx, n, batch, b.value) }
	client := session.Of(0)
	for done := 0; done < a.deleted; done += deletedPerGroup {
		if err := shareKeys(writers, min(deletedPerGroup, a.deleted-done), func(i int) string { return fmt.Sprintf(agedPrefix+"%08d", done+i) }, putAll); err != nil {
			return err
		}
		if _, err := client.Delete(ctx, agedPrefix, clientv3.WithPrefix()); err != nil {
			return err
		}
	}
	if err := shareKeys(writers, a.live*a.versions, func(i int) string { return fmt.Sprintf(agedPrefix+"live/%08d", i%a.live) }, putAll); err != nil {
		return err
	}
	err := session.Compact(ctx)
	wait.Sleep(ctx, b.quiet)
	return err
}

// agedOp prepares the operation that a row repeats.
type agedOp func(ctx context.Context, c *clientv3.Client) (func(context.Context) error, error)

func agedList(want int, opts ...clientv3.OpOption) agedOp {
	opts = append(opts, clientv3.WithPrefix(), clientv3.WithLimit(agedPage))
	return func(_ context.Context, c *clientv3.Client) (func(context.Context) error, error) {
		return func(ctx context.Context) error { return drivers.Found(want)(c.Get(ctx, agedPrefix, opts...)) }, nil
	}
}

// agedRecentPage reads at the revision before the newest one.
func agedRecentPage(ctx context.Context, c *clientv3.Client) (func(context.Context) error, error) {
	put, err := c.Put(ctx, agedPrefix+"later", "")
	if err != nil {
		return nil, err
	}
	return agedList(agedPage, clientv3.WithRev(put.Header.Revision-1))(ctx, c)
}

// agedLock locks and unlocks with etcd's recipe.
func agedLock(ctx context.Context, c *clientv3.Client) (func(context.Context) error, error) {
	session, err := concurrency.NewSession(c, concurrency.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	mutex := concurrency.NewMutex(session, agedPrefix[:len(agedPrefix)-1])
	return func(ctx context.Context) error {
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		return mutex.Unlock(ctx)
	}, nil
}
