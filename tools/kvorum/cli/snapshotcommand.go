package cli

import (
	"context"
)

func snapshotCommand() *command {
	fs := flagSet()
	following := fs.Bool("follow", false, "save: write a directory, and record changes continuously until interrupted")
	var options followOptions
	options.flags(fs)
	alone := fs.Bool("serializable", false, "save: back up one node's data without a quorum; it may lack recent writes")
	return verbs(&command{flags: fs, lenient: true, name: "snapshot", summary: "save or verify a backup",
		example: "kvorum snapshot save monday.backup\n" +
			"kvorum snapshot status monday.backup"},
		"A backup contains the keys, leases, users and roles at one revision, even during writes. Restore it with\n"+
			"`kvorum-node restore`.",
		verb{"save", "FILE|-", "follow stall-timeout base-every keep-bases serializable", "write a backup to a new file or to stdout", func(ctx context.Context, s *session, args []string) error {
			if err := options.check(fs, *following); err != nil {
				return err
			}
			switch {
			case *following && *alone:
				return usagef("--follow needs a quorum, and cannot be used with --serializable")
			case *following && args[0] == "-":
				return usagef("--follow cannot write to stdout: specify a directory")
			case *following:
				return followSnapshot(ctx, s, args[0], options)
			case *alone:
				s.alone = true
			}
			return explainSave(saveSnapshot(ctx, s, args[0]))
		}},
		verb{"status", "FILE|DIR", "", "verify that a backup can be restored, and summarise it", snapshotStatus},
	)
}
