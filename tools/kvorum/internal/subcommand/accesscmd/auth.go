package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// rootName is the name of both the user and the role that have all permissions.
const rootName = "root"

// AuthCommand returns kvorum auth.
func AuthCommand() *subcommand.Command {
	flags := subcommand.FlagSet()
	dry := flags.Bool("dry-run", false, "apply: only print what would change; enable: only list the open connections that could not log in")
	kept := flags.StringArray("keep-admin", nil, "enable: keep this `user`, which has the role root and a password or nkey; repeatable")
	force := flags.Bool("force", false, "disable: accept that protected mode then refuses the clients on other machines")
	return subcommand.WithVerbs(&subcommand.Command{Name: "auth", Summary: "enable or disable authentication, or load users from a file", Args: "[FILE]", Flags: flags,
		Example: "kvorum auth status\n" +
			"kvorum auth enable --dry-run\n" +
			"kvorum auth apply users.yaml --dry-run"},
		"enable sets the password of the user root, which it creates if needed. It prompts for the password, or reads it\n"+
			"from --password-file, and removes root's nkeys except the caller's. It names the other users, which stay, and\n"+
			"fails if one has the role root and a password or nkey, unless --keep-admin names it. All clients must then\n"+
			"authenticate. If they must already, enable changes nothing. The cluster secret\n"+
			"(--secret-file) always grants access, for example to reset a lost password.\n\n"+
			"apply gives the users and roles in FILE exactly these passwords, roles and permissions. A new password closes the\n"+
			"user's connections. While authentication is enabled, apply fails if it would have to change root or the caller.\n"+
			"A key that ends with / is a prefix, and {prefix: KEY} is any other one, or with \"\" all keys. Quote a key that\n"+
			"could be mistaken for several, such as \"/a, /b\". Password files are relative to FILE, and must exist at every\n"+
			"run. FILE has at most 1 MiB; - is stdin. {user}/ in a key stands for each user in FILE that has the role, which\n"+
			"gets the further role ROLE/USER for those keys.\n\n"+
			"  roles:\n"+
			"    app: {read: [/config/], readwrite: [/app/, \"/home/{user}/\"]}\n"+
			"  users:\n"+
			"    app: {roles: [app], password_file: app.password}\n"+
			"    web: {roles: [app], password_env: WEB_PASSWORD}\n"+
			"    job: {roles: [app], no_password: true}",
		subcommand.Verb{Name: "status", Summary: "print whether it is enabled, and the current user and limits", Run: subcommand.Connected(authStatus)},
		subcommand.Verb{Name: "enable", Flags: "dry-run keep-admin", Summary: "require all clients to authenticate", Run: func(ctx context.Context, s *subcommand.Session, _ []string) error {
			return enabling{dry: *dry, keptAdmins: *kept}.run(ctx, s)
		}},
		subcommand.Verb{Name: "disable", Flags: "force", Summary: "stop checking logins, and return to protected mode; users and roles are kept", Run: authChange(func([]string) *client.AuthChange {
			if *force {
				return client.ForceDisableUsers()
			}
			return client.DisableUsers()
		})},
		applyVerb(flags, dry),
		subcommand.Verb{Name: "revoke-tokens", Summary: "invalidate all tokens, except JWTs, by replacing their signing key", Run: subcommand.Connected(revokeTokens)})
}

func authStatus(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
	st, err := c.AuthStatus(ctx)
	if err != nil {
		return err
	}
	row := fmt.Sprintf("%v\t%d\t%s", st.GetEnabled(), st.GetAuthRevision(), cmp.Or(st.GetUser(), "-"))
	lines := term.Align(term.Cells("ENABLED\tREVISION\tUSER", []string{row}), 0)
	return s.Print(st, append(lines, ownLimitLines(st)...)...)
}

// revokeTokens disables and enables authentication, which makes the cluster choose a new signing key for tokens. Both changes are
// applied atomically, so authentication stays enabled throughout.
func revokeTokens(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
	status, err := c.AuthStatus(ctx)
	if err != nil {
		return err
	}
	if !status.GetEnabled() {
		return errors.New("authentication is disabled: there are no tokens to revoke")
	}
	return changeUsers(ctx, s, c, client.DisableUsers(), client.EnableUsers())
}

// authChange returns a RunFunc that makes the one change that it builds from the arguments.
func authChange(change func(args []string) *client.AuthChange) subcommand.RunFunc {
	return subcommand.Connected(func(ctx context.Context, s *subcommand.Session, c *client.Client, args []string) error {
		return changeUsers(ctx, s, c, change(args))
	})
}

// changeUsers makes changes, and prints the answer.
func changeUsers(ctx context.Context, s *subcommand.Session, c *client.Client, changes ...*client.AuthChange) error {
	resp, err := c.ChangeUsers(ctx, changes...)
	if err != nil {
		return err
	}
	return printChange(s, resp)
}

func printChange(s *subcommand.Session, resp *kvpb.AuthChangeResponse) error {
	warnIfBehind(s, resp)
	return s.Print(resp)
}

func warnIfBehind(s *subcommand.Session, resp *kvpb.AuthChangeResponse) {
	if behind := resp.GetBehind(); len(behind) > 0 {
		fmt.Fprintf(s.Err, "kvorum: %s has not applied this change yet, and still allows reads under the old permissions: see kvorum status, and stop it if it does not catch up\n",
			strings.Join(behind, ", "))
	}
}
