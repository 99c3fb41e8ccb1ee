package drivers

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/libs/client"
)

// Commanded is a system with command-line programs that back it up, restore it and reclaim disk space.
type Commanded interface {
	System
	// Commands returns the command lines by task, such as "save" or "restore". Commands that read a backup read the
	// file saved. Commands that write create target, which must not exist. The command "compact" compacts the history
	// up to revision.
	Commands(ctx context.Context, saved, target string, revision int64) (map[string][]string, error)
}

// Thinning is a session that can delete up to 100 keys in one transaction. DeleteAll returns its revision.
type Thinning interface {
	DeleteAll(ctx context.Context, client int, keys []string) (revision int64, err error)
}

// patience is the timeout of commands that wait for servers. Their default is too short for a large store.
const patience = "1h"

func (k *Kvorum) Commands(_ context.Context, saved, target string, revision int64) (map[string][]string, error) {
	program := filepath.Join(k.Bin, "kvorum")
	cluster := func(args ...string) []string {
		return append([]string{program, "--server", strings.Join(k.URLs, ","), "--timeout", patience}, args...)
	}
	// A node is restored with the --name and --peers that it is started with.
	node := k.group.Procs[0].Args[:4]
	return map[string][]string{
		"save":    cluster("snapshot", "save", target),
		"verify":  {program, "snapshot", "status", saved},
		"restore": append([]string{filepath.Join(k.Bin, "kvorum-node"), "restore", saved, "--data-dir", target}, node...),
		"to-etcd": cluster("export", "etcd", target),
		"compact": cluster("compact", "--physical", strconv.FormatInt(revision, 10)),
		"defrag":  cluster("defrag"),
	}, nil
}

// Commands takes the snapshot from a follower, which disturbs clients least.
func (e *Etcd) Commands(ctx context.Context, saved, target string, revision int64) (map[string][]string, error) {
	follower, err := AtFollower.Of(ctx, e, e.URLs)
	if err != nil {
		return nil, err
	}
	etcdctl := func(urls []string, args ...string) []string {
		return append([]string{filepath.Join(e.Bin, "etcdctl"), "--endpoints", strings.Join(urls, ","), "--command-timeout", patience}, args...)
	}
	etcdutl := filepath.Join(e.Bin, "etcdutl")
	return map[string][]string{
		"save":      etcdctl(follower, "snapshot", "save", target),
		"verify":    {etcdutl, "snapshot", "status", saved},
		"restore":   {etcdutl, "snapshot", "restore", saved, "--data-dir", target},
		"to-kvorum": {filepath.Join(e.Bin, "kvorum"), "import", "etcd", saved, target},
		"compact":   etcdctl(e.URLs, "compaction", "--physical", strconv.FormatInt(revision, 10)),
		"defrag":    etcdctl(e.URLs, "defrag"),
	}, nil
}

func (s *KvorumSession) DeleteAll(ctx context.Context, n int, keys []string) (int64, error) {
	txn := s.Of(n).Txn()
	for _, key := range keys {
		txn.Then(client.Delete(key))
	}
	res, err := txn.Commit(ctx)
	if err != nil {
		return 0, err
	}
	return res.Revision, nil
}

func (s *EtcdSession) DeleteAll(ctx context.Context, n int, keys []string) (int64, error) {
	var ops []clientv3.Op
	for _, key := range keys {
		ops = append(ops, clientv3.OpDelete(key))
	}
	res, err := s.Of(n).Txn(ctx).Then(ops...).Commit()
	if err != nil {
		return 0, err
	}
	return res.Header.Revision, nil
}

// Versioned is a session of a store that keeps old versions until they are compacted.
type Versioned interface {
	Thinning
	// Compact compacts the whole history.
	Compact(ctx context.Context) error
}
