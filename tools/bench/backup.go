package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// backupRows measure the backup commands of a system on the keys of the load. The last row deletes most of those
// keys.
func backupRows() []row {
	rows := []row{{name: "backup/puts", needs: drivers.Saving, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		return b.beside(ctx, s, func() (result, error) {
			m := measureFrom(s.Servers())
			wait.Sleep(ctx, b.time)
			return m.result(), ctx.Err()
		})
	}}}
	for _, x := range []struct {
		what  string
		needs drivers.Kind
		// online is set if the command reads from the running servers. The other commands read a saved backup.
		online bool
	}{{"save", drivers.Saving, true}, {"verify", drivers.Saving, false}, {"restore", drivers.Saving, false}, {"to-etcd", drivers.Exporting, true}, {"to-kvorum", drivers.Importing, false}} {
		rows = append(rows, row{name: "backup/" + x.what, needs: x.needs, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
			return b.backup(ctx, s.(drivers.Commanded), x.what, x.online)
		}})
	}
	return append(rows, row{name: "backup/delete", needs: drivers.Saving, breaks: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		return b.shrink(ctx, s.(drivers.Commanded))
	}})
}

// backup measures a command that writes a file or folder, or only verifies one. A save is
// then repeated beside steady puts.
func (b *bench) backup(ctx context.Context, s drivers.Commanded, what string, online bool) (r result, err error) {
	dir := b.home + "-files" // outside b.home, whose size counts as the servers' disk usage
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return r, err
	}
	defer os.RemoveAll(dir)
	saved, target := filepath.Join(dir, "saved"), filepath.Join(dir, "target")
	commands, err := s.Commands(ctx, saved, target, 0)
	if err != nil {
		return r, err
	}
	none, servers := &procs.Group{}, s.Servers()
	if !online {
		servers = none
		if _, err := spend(ctx, none, commands["save"]); err != nil {
			return r, err
		}
		if err := os.Rename(target, saved); err != nil {
			return r, err
		}
	}
	if r, err = spend(ctx, servers, commands[what]); err != nil || what == "verify" {
		return r, err
	}
	r.Command.Disk = procs.DiskBytes(target)
	if least := int64(b.keys * len(b.value)); r.Command.Disk < least {
		return r, fmt.Errorf("%s wrote %d bytes: the values alone have %d", what, r.Command.Disk, least)
	}
	if what != "save" {
		return r, nil
	}
	puts, err := b.beside(ctx, s, func() (r result, err error) {
		for began := time.Now(); err == nil && time.Since(began) < b.time; {
			if err = os.Remove(target); err == nil {
				_, err = spend(ctx, none, commands[what])
			}
		}
		return r, err
	})
	r.Ops, r.Latency, r.Errors, r.ErrorTexts = puts.Ops, puts.Latency, puts.Errors, puts.ErrorTexts
	return r, err
}

// shrink deletes nine of ten keys, and then compacts and defragments the store to reclaim their space. The
// servers' CPU time is not reported for the last two steps, because it includes the concurrent puts.
func (b *bench) shrink(ctx context.Context, s drivers.Commanded) (all result, err error) {
	disk := func() int64 { return procs.DiskBytes(b.home) / 3 }
	before, m := disk(), measureFrom(s.Servers())
	revision, err := b.thin(ctx, s)
	if err != nil {
		return all, err
	}
	all = m.result()
	all.Command = &spent{DiskBefore: before, Disk: disk()}
	commands, err := s.Commands(ctx, "", "", revision)
	if err != nil {
		return all, err
	}
	for _, what := range []string{"compact", "defrag"} {
		before := disk()
		r, err := b.beside(ctx, s, func() (result, error) { return spend(ctx, &procs.Group{}, commands[what]) })
		if err != nil {
			return all, err
		}
		r.Command = &spent{DiskBefore: before, Disk: disk()} // the command only waits, so its CPU time is left out
		all.parts = append(all.parts, part{what, r})
	}
	return all, nil
}

// thin deletes all keys except every tenth, and returns the revision of the last deletion.
func (b *bench) thin(ctx context.Context, s drivers.System) (revision int64, err error) {
	var mu sync.Mutex
	err = b.inBatches(ctx, s, b.keys, func(ctx context.Context, session drivers.Session, client int, keys []string) error {
		keys = slices.DeleteFunc(keys, func(key string) bool { return strings.HasSuffix(key, "0") })
		at, err := session.(drivers.Thinning).DeleteAll(ctx, client, keys)
		mu.Lock()
		defer mu.Unlock()
		revision = max(revision, at)
		return err
	})
	return revision, err
}
