//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/torture/internal/features"
)

// lastKey is written after everything else that a restore must have.
const lastKey = features.Prefix + "last"

func (c *cluster) backupDir() string { return filepath.Join(c.dir, "backup") }

func (c *cluster) backupLocation() string { return cmp.Or(c.backupURL, c.backupDir()) }

// backupArgs are the arguments with which programs read a backup.
func (c *cluster) backupArgs(location string) (args []string) {
	for _, file := range c.identities {
		args = append(args, "--identity", file)
	}
	return append(args, location)
}

// addBackup adds the continuous backup, without starting it.
func (c *cluster) addBackup(flags ...string) {
	c.backup = c.newBackup("backup", c.backupLocation(), flags)
}

// newBackup returns the writer of a continuous backup. It knows the places of later nodes too.
func (c *cluster) newBackup(name, location string, flags []string) *child {
	urls := c.urls()
	if len(c.places) > 0 {
		urls = strings.Join(of(c.places, (*place).url), ",")
	}
	return c.process(name, "kvorum", nil, append([]string{"--server", urls, "snapshot", "save", "--follow", location}, flags...))
}

// startFeatures creates rules and buckets, starts the backups, and waits for their first bases.
func (c *cluster) startFeatures(ctx context.Context) error {
	if err := c.until(ctx, "rules and buckets", func() error { return features.Setup(ctx, c.admin) }); err != nil {
		return err
	}
	if err := c.backup.Start(); err != nil {
		return err
	}
	if _, err := c.awaitBackup(ctx, 1); err != nil || c.bucketBackup == nil {
		return err
	}
	if err := c.bucketBackup.Start(); err != nil {
		return err
	}
	return c.awaitBucket(ctx, 1)
}

// awaitBackup waits until the backup has a revision, and describes its last base and what follows.
func (c *cluster) awaitBackup(ctx context.Context, revision int64) (description string, err error) {
	err = c.until(ctx, fmt.Sprint("the backup of revision ", revision), func() (err error) {
		description, err = c.readBackup(ctx, c.backupLocation(), revision)
		return err
	})
	return description, err
}

// readBackup reads the pages that a restore would, and fails if they end before a revision.
func (c *cluster) readBackup(ctx context.Context, location string, revision int64) (description string, err error) {
	var reached int64
	var events, entries int
	err = backups.EachPage(ctx, location, c.identities, func(page *kvpb.BackupPage) error {
		if page.Entry != nil {
			entries++
		}
		reached, events = page.Revision, events+len(page.Events)
		return nil
	})
	if err != nil || reached < revision {
		return "", fmt.Errorf("after revision %d: %w", reached, cmp.Or(err, io.EOF))
	}
	return fmt.Sprintf("a base, %d events and %d journal entries", events, entries), nil
}

// expired returns the store's revision, and an error while a key is about to expire.
func (c *cluster) expired(ctx context.Context) (revision int64, err error) {
	now, err := c.admin.Range(ctx, allKeys)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(now.KVs, features.Expiring); i >= 0 {
		err = fmt.Errorf("%s has not expired", now.KVs[i].Key)
	}
	return now.Revision, err
}

// compareWithBackup restores each backup to a new node, and compares that with the cluster.
// Nobody may write meanwhile. It compacts the cluster's history, as a restore does.
func (c *cluster) compareWithBackup(ctx context.Context) error {
	var last *client.PutResult
	err := c.until(ctx, "the last write", func() (err error) {
		if _, err = c.expired(ctx); err == nil {
			last, err = c.admin.Put(ctx, lastKey, nil)
		}
		return err
	})
	if err != nil {
		return err
	}
	description, err := c.awaitBackup(ctx, last.Revision)
	if err == nil && c.bucketBackup != nil {
		err = c.awaitBucket(ctx, last.Revision)
	}
	if err != nil {
		return err
	}
	err = c.until(ctx, "a compaction", func() error {
		if _, err := c.admin.Compact(ctx, last.Revision, false); !errors.Is(err, client.ErrCompacted) {
			return err
		}
		return nil // an answer was lost
	})
	if err != nil {
		return err
	}
	if err := c.compareWithRestore(ctx, c.backupLocation(), description); err != nil || c.bucketBackup == nil {
		return err
	}
	return c.compareWithRestore(ctx, bucketURL, "the backup in S3")
}

// compareWithRestore restores one backup to a new node, and compares that with the cluster.
func (c *cluster) compareWithRestore(ctx context.Context, location, description string) error {
	dir := filepath.Join(c.dir, "restored")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	node, url, err := c.restore(location, dir)
	if err != nil {
		return fmt.Errorf("restoring the backup: %w", err)
	}
	defer node.Kill()
	contents, err := c.compare(ctx, url)
	if err == nil {
		say("the restore of %s equals the cluster: %v", description, contents)
	}
	return err
}

// restore restores the backup into dir as a cluster of one node, and starts that.
func (c *cluster) restore(location, dir string) (node *child, url string, err error) {
	n := process.Node{Name: "restored", DataDir: dir, SecretFile: c.secret}
	for _, address := range []*string{&n.PeerListen, &n.RouteListen, &n.Listen} {
		if *address, err = c.freeAddress(); err != nil {
			return nil, "", err
		}
	}
	alone := []process.Node{n}
	node = c.process(n.Name, "kvorum-node", nil, append(n.Args(alone, alone), nodeFlags...))
	restore := exec.Command(node.Path, slices.Concat([]string{"restore"}, c.backupArgs(location), n.Identity(alone))...)
	restore.Env = append(os.Environ(), "AWS_ACCESS_KEY_ID="+unreliableKey)
	if err := runCommand(restore); err != nil {
		return nil, "", err
	}
	return node, "nats://" + n.Listen, node.Start()
}

// compare waits until the node at url has the cluster's contents. Retained versions and markers
// still expire, at the same time in both stores, but each one sweeps them when it gets to it.
func (c *cluster) compare(ctx context.Context, url string) (contents features.Contents, err error) {
	var opts []client.Option
	if c.login != nil {
		opts = append(opts, client.NATS(rootLogin...))
	}
	patient, cancel := context.WithTimeout(ctx, healPatience)
	defer cancel()
	restored, err := client.Connect(patient, url, opts...)
	if err != nil {
		return nil, fmt.Errorf("connecting to the restored node: %w", err)
	}
	defer restored.Close()
	err = c.until(ctx, "the restored node to equal the cluster", func() error {
		copied, err := features.Read(ctx, restored)
		if err != nil {
			return fmt.Errorf("reading the restored node: %w", err)
		}
		if contents, err = features.Read(ctx, c.admin); err != nil {
			return fmt.Errorf("reading the cluster: %w", err)
		}
		return features.Compare(contents, copied)
	})
	return contents, err
}
