package accesscmd

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// defaultCertDir is the default of --dir.
const defaultCertDir = "certs"

// maxDays bounds --days to a hundred years, so that the duration cannot overflow.
const maxDays = 36500

// CertCommand returns kvorum cert.
func CertCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	var f certFlags
	fs.StringVar(&f.dir, "dir", defaultCertDir, "`directory` of the CA and the issued certificates")
	fs.StringVar(&f.name, "name", "", "node, gateway, user: the subject and file name; may also be an argument")
	fs.StringSliceVar(&f.hosts, "host", nil, "node, gateway, ensure: `names` and IP addresses at which clients reach it, separated by commas (default: NAME,localhost,127.0.0.1,::1)")
	fs.IntVar(&f.days, "days", int(authority.Life/(24*time.Hour)), "validity in days, at most until the CA expires")
	fs.BoolVar(&f.all, "all", false, "renew: include certificates that do not expire within 30 days")
	fs.StringArrayVar(&f.crlFiles, "crl-file", nil, "renew, ensure, revoke: a `file` with further revocations, like *.crl and crl.pem in --dir. They are not renewed, and revoke adds them to its list; repeatable")
	fs.BoolVar(&f.none, "none", false, "revoke: revoke nothing, only create the list or sign it again")
	fs.BoolVar(&f.force, "force", false, "replace existing files")
	with := func(run func(*subcommand.Session, certFlags, []string) error) subcommand.RunFunc {
		return func(_ context.Context, s *subcommand.Session, args []string) error {
			if f.days < 1 || f.days > maxDays {
				return subcommand.Usagef("--days %d: want 1 to %d", f.days, maxDays)
			}
			return run(s, f, args)
		}
	}
	return subcommand.WithVerbs(&subcommand.Command{Name: "cert", Args: "[NAME...]", Summary: "manage TLS certificates", Flags: fs,
		Example: "kvorum cert init\n" +
			"kvorum cert node node-1 --host 10.0.0.1"},
		"\nKeys are ECDSA P-256, and their files are readable only by you. Existing files are replaced only with --force.",
		subcommand.Verb{Name: "init", Flags: "force", Summary: "create a CA, valid for ten years, and its empty revocation list", Run: with(certInit)},
		subcommand.Verb{Name: "node", Args: "[NAME]", Flags: "name host days force", Summary: "issue a node certificate", Run: with(certIssue(certs.Node))},
		subcommand.Verb{Name: "gateway", Args: "[NAME]", Flags: "name host days force", Summary: "issue a certificate for an etcd gateway", Run: with(certIssue(certs.Gateway))},
		subcommand.Verb{Name: "user", Args: "[NAME]", Flags: "name days force", Summary: "issue a client certificate that authenticates the user NAME", Run: with(certIssue(certs.User))},
		subcommand.Verb{Name: "ensure", Args: "[KIND=NAME...]", Flags: "host days crl-file", Summary: "create the CA and certificates that are missing, and renew those that expire within 30 days;\n" +
			"idempotent, for scripts. KIND is node, gateway or user; secret=NAME creates NAME.secret with\n" +
			"a random line, for use as a password or as the cluster secret", Run: with(certEnsure)},
		subcommand.Verb{Name: "renew", Flags: "all days crl-file", Summary: "renew certificates that expire within 30 days, with the same names and keys", Run: with(certRenew)},
		subcommand.Verb{Name: "revoke", Args: "[NAME|FILE...]", Flags: "none crl-file", Summary: "add certificates to the revocation list, crl.pem: all that were issued for NAME, or\n" +
			"the one in FILE and all others with its key", Run: with(certRevoke)},
		subcommand.Verb{Name: "show", Args: "FILE...", Summary: "describe PEM files", Run: with(certShow)})
}

func certInit(s *subcommand.Session, f certFlags, _ []string) error {
	a, err := authority.Create(f.dir, f.force)
	if err != nil {
		return err
	}
	if f.force { // a service with only the new CA could not verify the list of the replaced one, and would not start
		if err := os.Remove(filepath.Join(f.dir, "crl.pem")); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	list, _, err := a.Revoke()
	if err != nil {
		return err
	}
	dirFlag := ""
	if f.dir != defaultCertDir {
		dirFlag = " --dir " + shell.Join(f.dir)
	}
	return s.Print(nil,
		a.Files().Cert+"  the CA certificate, valid until "+a.Ends().Format(time.DateOnly)+". All nodes and clients need it",
		a.Files().Key+"  its private key, only for kvorum cert. It grants access to the cluster: keep it off the nodes",
		list+"  its revocation list. Give it to every service as --crl-file, so that kvorum cert revoke needs no restart",
		"",
		"Next, issue a certificate for each node, with all names and addresses at which clients reach it:",
		"  kvorum cert node node-1 --host node-1,127.0.0.1,localhost"+dirFlag,
		"for each etcd gateway:",
		"  kvorum cert gateway etcd-1 --host etcd-1,127.0.0.1,localhost"+dirFlag,
		"and for each user who authenticates with a certificate:",
		"  kvorum cert user alice"+dirFlag)
}

func certIssue(kind certs.Kind) func(*subcommand.Session, certFlags, []string) error {
	return func(s *subcommand.Session, f certFlags, args []string) error {
		names := args
		if f.name != "" {
			names = append(names, f.name)
		}
		if len(names) != 1 {
			return subcommand.Usagef("got %d names: want one, as in kvorum cert %s NAME", len(names), kind)
		}
		name := names[0]
		r := f.request(kind, name)
		a, err := authority.Open(f.dir)
		if err != nil {
			return err
		}
		files, err := a.Issue(r, f.force)
		if err != nil {
			return err
		}
		p, err := certs.ReadPEM(files.Cert)
		if err != nil {
			return err
		}
		about := "for the user " + subcommand.Text(name)
		if kind != certs.User {
			about = "for clients that connect to " + strings.Join(r.Hosts, ", ")
		}
		return s.Print(nil,
			files.Cert+"  valid until "+p.Certs[0].NotAfter.Format(time.DateOnly)+", "+about,
			files.Key+"  its private key",
			"Use them with: --cert-file "+shell.Join(files.Cert)+" --key-file "+shell.Join(files.Key)+" --ca-file "+shell.Join(files.CA))
	}
}

func certRenew(s *subcommand.Session, f certFlags, _ []string) error {
	a, err := authority.Open(f.dir)
	if err != nil {
		return err
	}
	renewed, failed := f.renew(s, a)
	lines := renewed
	switch {
	case len(renewed) > 0:
		lines = append(lines, "are renewed, with the same keys. Copy them to where they are used: services reload them without a restart")
	case failed == nil && f.all:
		lines = []string{"there are no node, gateway or user certificates in " + f.dir}
	case failed == nil:
		lines = []string{"nothing in " + f.dir + " expires within 30 days; --all renews everything"}
	}
	if err := s.Print(nil, lines...); err != nil {
		return err
	}
	return joinLines(failed)
}
