package backupcmd

import (
	"context"
	"strings"

	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// ImportCommand returns kvorum import.
func ImportCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	var l etcdLogin
	l.flags(fs)
	var b bucketImport
	bucketFlags := b.flags(fs)
	c := subcommand.WithVerbs(&subcommand.Command{Name: "import", Summary: "convert etcd data to a backup, or copy JetStream buckets", Flags: fs,
		Example: "kvorum import etcd snapshot.db etcd.backup\nkvorum import nats-kv nats://10.0.0.9:4222 --source-creds app.creds"},
		"\nFILE has all keys, their revisions and versions, leases, users and roles. Restore it with `kvorum-node restore`.\n"+
			"SOURCE is one of:\n"+
			"  FILE        a snapshot from `etcdctl snapshot save`, or member/snap/db of a stopped etcd; may be gzipped\n"+
			"  URL,...     a running etcd, such as https://10.0.0.1:2379. After its snapshot, changes are recorded until\n"+
			"              Ctrl-C, or until there are none for --until-idle. Stop all writers before it ends\n\n"+
			"A bucket is copied with its settings, history and delete markers. Entries get new revisions. Repeat the command\n"+
			"to continue after an interruption, or to copy later changes. Without --until-idle, the exit code is 3 if the source\n"+
			"was written to meanwhile. The --source-* flags apply to URL, the global flags to Kvorum.",
		subcommand.Verb{Name: "etcd", Args: "SOURCE FILE", Summary: "convert etcd data to the new backup FILE", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if strings.Contains(args[0], "://") {
				return importLive(ctx, s, l, args[0], args[1])
			}
			if err := subcommand.RefuseFlags(fs, "a snapshot file", "until-idle", "cacert", "cert", "key"); err != nil {
				return err
			}
			return importFile(ctx, s, args[0], args[1])
		}},
		subcommand.Verb{Name: "nats-kv", Args: "URL [BUCKET]", Flags: bucketFlags, Summary: "copy a JetStream bucket, or all, into the running cluster", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			return importBuckets(ctx, s, &b, l, args[0], args[1:])
		}})
	c.Args = "etcd SOURCE FILE | nats-kv URL [BUCKET]"
	return c
}
