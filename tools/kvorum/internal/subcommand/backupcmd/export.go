package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/migrate"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// ExportCommand returns kvorum export.
func ExportCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	from := fs.String("from", "", "convert this `BACKUP` instead of reading the cluster")
	identities := identityFlag(fs)
	var target jetStreamLogin
	targetFlags := target.flags(fs, "target")
	skipTTL := subcommand.SkipEphemeralFlag(fs)
	c := subcommand.WithVerbs(&subcommand.Command{Name: "export", Summary: "write an etcd snapshot, or copy buckets to JetStream", Flags: fs,
		Example: "kvorum export etcd snapshot.db\nkvorum export nats-kv nats://10.0.0.9:4222 --target-creds app.creds"},
		"\n`etcdutl snapshot restore` restores FILE for etcd 3.6 or later. Per-key TTLs become leases. Users' nkeys are omitted.\n\n"+
			"A bucket is copied with its settings, history and delete markers. It must not exist at URL, and its writers must be\n"+
			"stopped. The --target-* flags apply to URL, the global flags to Kvorum.",
		subcommand.Verb{Name: "etcd", Args: "FILE", Flags: "from identity", Summary: "write the new file FILE with all keys, their revisions and versions, leases, users and roles",
			Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
				if *from == "" && len(*identities) > 0 {
					return subcommand.Usagef("--identity requires --from")
				}
				if args[0] == "-" {
					return subcommand.Usagef("an etcd snapshot cannot be written to stdout: name a file, or ./- for one with that name")
				}
				return exportEtcd(ctx, s, *from, *identities, args[0])
			}},
		subcommand.Verb{Name: "nats-kv", Args: "URL [BUCKET]", Flags: targetFlags + " skip-ephemeral", Summary: "copy a bucket, or all, to JetStream", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			return exportBuckets(ctx, s, &target, args[0], args[1:], *skipTTL)
		}})
	c.Args = "etcd FILE | nats-kv URL [BUCKET]"
	return c
}

func exportEtcd(ctx context.Context, s *subcommand.Session, from string, identities []string, file string) error {
	pages := func(add func(*kvpb.BackupPage) error) error { return backups.EachPage(ctx, from, identities, add) }
	if from == "" {
		c, err := s.Connect(ctx)
		if err != nil {
			return err
		}
		pages = func(add func(*kvpb.BackupPage) error) error {
			return c.Backup(ctx, nil, func(page []byte) error {
				p := &kvpb.BackupPage{}
				if err := proto.Unmarshal(page, p); err != nil {
					return err
				}
				return add(p)
			})
		}
	}
	for n := 1; ; n++ {
		var lost migrate.Losses
		revision, err := writeForEtcd(ctx, file, pages, &lost)
		switch {
		case err == nil:
			for _, line := range lost.Warnings() {
				s.Logf("%s", line)
			}
			_, err = fmt.Fprintf(s.Out, "%s has everything as of revision %d\n", file, revision)
			return err
		case !errors.Is(err, client.ErrCompacted) || n == savesMax:
			return err
		}
		fmt.Fprintln(s.Err, "kvorum: the revision was compacted during the export: restarting at a newer revision")
	}
}

func writeForEtcd(ctx context.Context, file string, pages func(func(*kvpb.BackupPage) error) error, lost *migrate.Losses) (revision int64, err error) {
	f, err := etcddb.Create(file)
	if err != nil {
		return 0, err
	}
	defer f.Abandon()
	err = pages(func(p *kvpb.BackupPage) error {
		lost.ToEtcd(p)
		return cmp.Or(ctx.Err(), f.Add(p))
	})
	if err != nil {
		return 0, interrupted(ctx, err)
	}
	return f.Finish()
}
