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

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// backupRows are what the commands of a system need for all keys of the load. The last one
// deletes most of these.
func backupRows() []row {
	rows := []row{{name: "backup/puts", needs: saving, run: func(ctx context.Context, b *bench, s system) (result, error) {
		return b.beside(ctx, s, func() (result, error) {
			m := measureFrom(s.servers())
			wait.Sleep(ctx, b.time)
			return m.result(), ctx.Err()
		})
	}}}
	for _, x := range []struct {
		what  string
		needs kind
		// online: the servers have a part in it. The others work on what save wrote.
		online bool
	}{{"save", saving, true}, {"verify", saving, false}, {"restore", saving, false}, {"to-etcd", exporting, true}, {"to-kvorum", importing, false}} {
		rows = append(rows, row{name: "backup/" + x.what, needs: x.needs, run: func(ctx context.Context, b *bench, s system) (result, error) {
			return b.backup(ctx, s.(commanded), x.what, x.online)
		}})
	}
	return append(rows, row{name: "backup/delete", needs: saving, breaks: true, run: func(ctx context.Context, b *bench, s system) (result, error) {
		return b.shrink(ctx, s.(commanded))
	}})
}

// backup measures a command that writes a file or folder, or only verifies one. A save is
// then repeated beside steady puts.
func (b *bench) backup(ctx context.Context, s commanded, what string, online bool) (r result, err error) {
	dir := b.home + "-files" // not what the servers take
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return r, err
	}
	defer os.RemoveAll(dir)
	saved, target := filepath.Join(dir, "saved"), filepath.Join(dir, "target")
	commands, err := s.commands(ctx, saved, target, 0)
	if err != nil {
		return r, err
	}
	none, servers := &group{}, s.servers()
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
	r.Command.Disk = diskBytes(target)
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
	r.Ops, r.latency, r.Errors, r.ErrorTexts = puts.Ops, puts.latency, puts.Errors, puts.ErrorTexts
	return r, err
}

// shrink deletes nine of ten keys, and has the system forget them and give their space back.
// The CPU time of that is not told apart from that of the puts beside it.
func (b *bench) shrink(ctx context.Context, s commanded) (all result, err error) {
	disk := func() int64 { return diskBytes(b.home) / 3 }
	before, m := disk(), measureFrom(s.servers())
	revision, err := b.thin(ctx, s)
	if err != nil {
		return all, err
	}
	all = m.result()
	all.Command = &spent{DiskBefore: before, Disk: disk()}
	commands, err := s.commands(ctx, "", "", revision)
	if err != nil {
		return all, err
	}
	for _, what := range []string{"compact", "defrag"} {
		before := disk()
		r, err := b.beside(ctx, s, func() (result, error) { return spend(ctx, &group{}, commands[what]) })
		if err != nil {
			return all, err
		}
		r.Command = &spent{DiskBefore: before, Disk: disk()} // the work is the servers'
		all.parts = append(all.parts, part{what, r})
	}
	return all, nil
}

// thin deletes all keys but every tenth, and gives the revision of the last deletion.
func (b *bench) thin(ctx context.Context, s system) (revision int64, err error) {
	var mu sync.Mutex
	err = b.inBatches(ctx, s, b.keys, func(ctx context.Context, session session, client int, keys []string) error {
		keys = slices.DeleteFunc(keys, func(key string) bool { return strings.HasSuffix(key, "0") })
		at, err := session.(thinning).deleteAll(ctx, client, keys)
		mu.Lock()
		defer mu.Unlock()
		revision = max(revision, at)
		return err
	})
	return revision, err
}
