package cli

import (
	"context"
	"strings"
)

func importCommand() *command {
	fs := flagSet()
	var l etcdLogin
	l.flags(fs)
	var b bucketImport
	bucketFlags := b.flags(fs)
	c := verbs(&command{name: "import", summary: "convert etcd data to a backup, or copy JetStream buckets", flags: fs, lenientDefaults: true,
		example: "kvorum import etcd snapshot.db etcd.backup\nkvorum import nats-kv nats://10.0.0.9:4222 --source-creds app.creds"},
		"\nFILE has all keys, their revisions and versions, leases, users and roles. Restore it with `kvorum-node restore`.\n"+
			"SOURCE is one of:\n"+
			"  FILE        a snapshot from `etcdctl snapshot save`, or member/snap/db of a stopped etcd; may be gzipped\n"+
			"  URL,...     a running etcd, such as https://10.0.0.1:2379. After its snapshot, changes are recorded until\n"+
			"              Ctrl-C, or until there are none for --until-idle. Stop all writers before it ends\n\n"+
			"A bucket is copied with its settings, history and delete markers. Entries get new revisions. Repeat the command\n"+
			"to continue after an interruption, or to copy later changes. The --source-* flags apply to URL, the global flags\n"+
			"to Kvorum.",
		verb{"etcd", "SOURCE FILE", "", "convert etcd data to the new backup FILE", func(ctx context.Context, s *session, args []string) error {
			if strings.Contains(args[0], "://") {
				return importLive(ctx, s, l, args[0], args[1])
			}
			warnIgnored(s, fs, "a snapshot file", "until-idle", "cacert", "cert", "key")
			return importFile(ctx, s, args[0], args[1])
		}},
		verb{"nats-kv", "URL [BUCKET]", bucketFlags, "copy a JetStream bucket, or all, into the running cluster", func(ctx context.Context, s *session, args []string) error {
			return importBuckets(ctx, s, &b, l, args[0], args[1:])
		}})
	c.args = "etcd SOURCE FILE | nats-kv URL [BUCKET]"
	return c
}
