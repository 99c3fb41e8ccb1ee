package backupcmd

import (
	"context"
	"os"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/system/dirowner"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// SnapshotCommand returns kvorum snapshot.
func SnapshotCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	following := fs.Bool("follow", false, "save: write a directory, and record changes continuously until interrupted")
	var options followOptions
	options.flags(fs)
	alone := fs.Bool("serializable", false, "save: back up one node's data without a quorum; it may lack recent writes")
	recipients := fs.StringArray("encrypt-to", nil, "save: encrypt with age to this public key, a `RECIPIENT` such as age1...; repeatable")
	recipientFiles := fs.StringArray("recipients-file", nil, "save: encrypt to the public keys in `FILE`, one on each line; repeatable")
	identities := identityFlag(fs)
	until := fs.String("until", "", "verify: restore an earlier `MOMENT`: a revision, or a time such as "+input.MomentForms)
	return subcommand.WithVerbs(&subcommand.Command{Flags: fs, Name: "snapshot", Summary: "save, list or verify a backup",
		Example: "kvorum snapshot save monday.backup\n" +
			"kvorum snapshot status monday.backup\n" +
			"kvorum snapshot save --follow s3://backups/kvorum --recipients-file backup.pub\n" +
			"kvorum snapshot verify s3://backups/kvorum --identity backup.key"},
		"A backup contains the keys, leases, users and roles at one revision, even during writes. Restore it with\n"+
			"`kvorum-node restore`. FILE and DIR may be s3://BUCKET/PREFIX; the usual AWS variables and files give the\n"+
			"endpoint and the credentials.",
		subcommand.Verb{Name: "save", Args: "FILE|-", Flags: "follow stall-timeout base-every keep-bases segment-every metrics-listen serializable encrypt-to recipients-file", Summary: "write a backup to a new file or to stdout", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if err := options.check(fs, *following); err != nil {
				return err
			}
			var err error
			if options.Recipients, err = encryption.ParseRecipients(*recipients, *recipientFiles); err != nil {
				return subcommand.Usagef("%v", err)
			}
			switch {
			case *following && *alone:
				return subcommand.Usagef("--follow needs a quorum, and cannot be used with --serializable")
			case *following && args[0] == "-":
				return subcommand.Usagef("--follow cannot write to stdout: specify a directory")
			case *following:
				return dirowner.Explain(args[0], followSnapshot(ctx, s, args[0], options))
			case args[0] == "-":
				if err := s.RefuseTerminal("a backup"); err != nil {
					return err
				}
			}
			s.Alone = *alone
			return explainSave(saveSnapshot(ctx, s, args[0], options.Recipients))
		}},
		subcommand.Verb{Name: "status", Args: "FILE|DIR", Flags: "identity", Summary: "verify that a backup can be restored, and summarise it", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			return snapshotStatus(ctx, s, args[0], *identities)
		}},
		subcommand.Verb{Name: "list", Args: "FILE|DIR", Flags: "identity", Summary: "list the bases and the moments that can be restored, with gaps", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			return listSnapshot(ctx, s, args[0], *identities)
		}},
		subcommand.Verb{Name: "verify", Args: "FILE|DIR", Flags: "identity until", Summary: "restore into a temporary directory with kvorum-node, and check the result", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			return restoreDrill{Backup: args[0], Identities: *identities, Until: *until, Stdin: os.Stdin, Stdout: s.Out, Stderr: s.Err}.Run(ctx)
		}},
	)
}

func identityFlag(fs *pflag.FlagSet) *[]string {
	return fs.StringArray("identity", nil, "decrypt the backup with the private keys in `FILE`, from age-keygen; repeatable")
}
