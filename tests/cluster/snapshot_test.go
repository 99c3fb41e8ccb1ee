package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// written is what a put or a delete has made of a key.
type written struct {
	revision int64
	value    string // empty: deleted
}

// A backup is what the writers had written by its revision, also if the node that gives it
// goes away.
func TestBackupUnderWrites(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx, cl := bounded(t), c.Client()
	const writers = 4
	var wait sync.WaitGroup
	logs := make([]map[string][]written, writers)
	begun, stop := make(chan struct{}, writers), make(chan struct{})
	for n := range writers {
		logs[n] = map[string][]written{}
		wait.Go(func() {
			r := rand.New(rand.NewPCG(1, uint64(n)))
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				if i == 60 {
					begun <- struct{}{}
				}
				key, now := fmt.Sprintf("/%d/%d", n, r.IntN(30)), written{}
				if r.IntN(8) > 0 {
					now.value = strings.Repeat(fmt.Sprint(i, " "), 20_000)
					put, err := cl.Put(ctx, key, []byte(now.value))
					if err != nil {
						t.Errorf("put %s: %v", key, err)
						return
					}
					now.revision = put.Revision
				} else {
					gone, err := cl.Delete(ctx, key)
					if err != nil {
						t.Errorf("delete %s: %v", key, err)
						return
					}
					now.revision = gone.Revision
				}
				logs[n][key] = append(logs[n][key], now)
			}
		})
	}
	for range writers {
		<-begun
	}
	all := &kvpb.BackupPage{}
	pages := 0
	err := cl.Backup(ctx, nil, func(page []byte) error {
		pages++
		if pages == 1 {
			name := cl.Conn().ConnectedServerName()
			c.Nodes[slices.IndexFunc(c.Nodes, func(p *harness.Process) bool { return p.Name == name })].Kill()
		}
		return proto.UnmarshalOptions{Merge: true}.Unmarshal(page, all)
	})
	close(stop)
	wait.Wait()
	if err != nil || pages < 2 {
		t.Fatalf("%d pages, %v", pages, err)
	}
	got, want := map[string]string{}, map[string]string{}
	for _, kv := range all.Kvs {
		got[string(kv.Key)] = string(kv.Value)
	}
	delete(got, "/ready") // the harness's
	for _, keys := range logs {
		for key, log := range keys {
			for _, w := range log {
				if w.revision > all.Revision {
					break
				}
				want[key] = w.value
				if w.value == "" {
					delete(want, key)
				}
			}
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("revision %d has %d keys, want %d, or other values", all.Revision, len(got), len(want))
	}
}

// replay gives a backup's keys and leases as of a revision.
func replay(path string, until int64) (map[string]string, error) {
	pages, err := backup.Open(path, backup.Until{Revision: until})
	if err != nil {
		return nil, err
	}
	defer pages.Close()
	now, leases := map[string]string{}, map[int64]bool{}
	for {
		p, err := pages.Next()
		if errors.Is(err, io.EOF) {
			delete(now, "/ready") // the harness's
			return now, nil
		} else if err != nil {
			return nil, err
		}
		for _, l := range p.Leases {
			leases[l.Id] = true
		}
		for _, kv := range p.Kvs {
			p.Events = append(p.Events, &kvpb.Event{Kv: kv})
		}
		for _, e := range p.Events {
			now[string(e.Kv.Key)] = string(e.Kv.Value)
			if e.Type == kvpb.Event_DELETE {
				delete(now, string(e.Kv.Key))
			}
			if e.Kv.Lease != 0 && !leases[e.Kv.Lease] {
				return nil, fmt.Errorf("revision %d: %s has the unknown lease %x", p.Revision, e.Kv.Key, e.Kv.Lease)
			}
		}
	}
}

// followed is a store whose every revision is known, and the command that follows it.
type followed struct {
	t      *testing.T
	cl     *client.Client
	r      *rand.Rand
	dir    string
	url    string
	states map[int64]map[string]string
	last   int64
}

// write changes something at random, a revision each.
func (f *followed) write(ctx context.Context, times int) {
	f.t.Helper()
	for range times {
		now := maps.Clone(f.states[f.last])
		key, value := fmt.Sprintf("/k/%d", f.r.IntN(20)), fmt.Sprint(f.r.Int())
		if _, found := now[key]; found && f.r.IntN(3) == 0 {
			gone, err := f.cl.DeleteRange(ctx, client.Prefix(key)) // /k/1 and all of /k/1x
			must.OK(f.t, err)
			maps.DeleteFunc(now, func(k, _ string) bool { return strings.HasPrefix(k, key) })
			f.last, f.states[gone.Revision] = gone.Revision, now
			continue
		}
		var opts []client.WriteOption
		if f.r.IntN(3) == 0 {
			lease, err := f.cl.GrantLease(ctx, time.Hour)
			must.OK(f.t, err)
			opts = append(opts, client.WithLease(lease.ID))
		}
		f.put(ctx, key, value, opts...)
	}
}

func (f *followed) put(ctx context.Context, key, value string, opts ...client.WriteOption) {
	f.t.Helper()
	r, err := f.cl.Put(ctx, key, []byte(value), opts...)
	must.OK(f.t, err)
	now := maps.Clone(f.states[f.last])
	now[key] = value
	f.last, f.states[r.Revision] = r.Revision, now
}

// caughtUp waits until the backup has everything.
func (f *followed) caughtUp(c *harness.Cluster) {
	f.t.Helper()
	c.Until("the backup has everything", func(context.Context) bool {
		all, err := backup.Summaries(f.dir)
		return err == nil && all[len(all)-1].LastRevision == f.last
	})
}

// A followed backup has every revision since it began, through crashes of the command. Where
// history was compacted meanwhile, it begins over.
func TestFollowedBackup(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	f := &followed{t: t, cl: c.Client(), r: rand.New(rand.NewPCG(7, 7)), dir: filepath.Join(t.TempDir(), "d"), url: strings.Join(c.URLs, ","), states: map[int64]map[string]string{1: {}}, last: 1}
	f.write(ctx, 20)
	first := f.last
	cmd := startBackup(ctx, t, harness.Bin(), f.dir, f.url)
	f.caughtUp(c)
	f.write(ctx, 50)
	cmd.Kill()
	f.write(ctx, 20)
	cmd = startBackup(ctx, t, harness.Bin(), f.dir, f.url)
	f.write(ctx, 50)
	harness.KillAll(c.Nodes)
	harness.StartAll(c.Nodes)
	f.write(ctx, 20)
	f.caughtUp(c)
	cmd.interrupt(t)
	gap := f.last
	for range 12 { // more than nodes keep in memory
		f.put(ctx, "/large", strings.Repeat("x", 1<<20))
	}
	must.OK(t, must.Err(f.cl.Compact(ctx, f.last, false)))
	for _, node := range c.Nodes { // this waits until the node has given up on the stopped backup
		must.OK(t, must.Err(f.cl.Defragment(ctx, node.Name)))
	}
	again := f.last
	startBackup(ctx, t, harness.Bin(), f.dir, f.url)
	f.caughtUp(c)
	f.write(ctx, 20)
	f.caughtUp(c)
	for revision, want := range f.states {
		if revision < first {
			continue
		}
		got, err := replay(f.dir, revision)
		if missing := revision > gap && revision < again; missing != (err != nil) || !missing && !maps.Equal(got, want) {
			t.Fatalf("revision %d of %d-%d and %d-%d: %d keys, %v; want %d", revision, first, gap, again, f.last, len(got), err, len(want))
		}
	}
}
