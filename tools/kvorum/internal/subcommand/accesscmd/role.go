package accesscmd

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/client/watchstate"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// backupRole is the role whose users may take backups, if they may also read all keys.
const backupRole = "kvorum:backup"

// RoleCommand returns kvorum role.
func RoleCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	prefix := fs.Bool("prefix", false, "grant, revoke: all keys that begin with KEY")
	to := fs.String("to", "", "grant, revoke: the range from KEY up to, but excluding, this `key`; empty: no end")
	guard := subcommand.NewPrefixGuard("role grant", fs)
	span := func(key string) (client.Span, error) {
		switch {
		case *prefix && fs.Changed("to"):
			return client.Span{}, subcommand.Usagef("--prefix and --to are mutually exclusive")
		case *prefix:
			return client.Prefix(key), nil
		case fs.Changed("to"):
			return client.Interval(key, *to), nil
		}
		return client.Key(key), nil
	}
	change := func(ctx context.Context, s *subcommand.Session, c *client.AuthChange) error {
		return authChange(func([]string) *client.AuthChange { return c })(ctx, s, nil)
	}
	return subcommand.WithVerbs(&subcommand.Command{Name: "role", Summary: "manage roles and permissions (RBAC)", Args: "[ARGUMENT...]", Flags: fs,
		Example: "kvorum role add db\n" +
			"kvorum role grant db readwrite /db/ --prefix\n" +
			"kvorum user grant alice db"},
		"ACCESS is read, write or readwrite. grant replaces an existing permission for the same range; revoke removes\n"+
			"the permission for exactly that range. The built-in role root permits everything.\n\n"+
			subcommand.PrefixHelp+" A range without a start or an end needs it too.",
		subcommand.Verb{Name: "list", Summary: "print all roles", Run: subcommand.Connected(listRoles)},
		subcommand.Verb{Name: "show", Args: "ROLE", Summary: "print a role's permissions", Run: subcommand.Connected(func(ctx context.Context, s *subcommand.Session, c *client.Client, args []string) error {
			r, err := c.Role(ctx, args[0])
			if err != nil {
				return err
			}
			return subcommand.PrintAll(s, []*kvpb.Role{r}, roleHeading, roleRows(r))
		})},
		subcommand.Verb{Name: "add", Args: "ROLE", Summary: "create a role without permissions", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			s.Warn(input.NameWarning(args[0]))
			return change(ctx, s, client.AddRole(args[0]))
		}},
		subcommand.Verb{Name: "grant", Args: "ROLE ACCESS KEY", Flags: "prefix to any-prefix", Summary: "grant access to a key or range", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			access, ok := accessNames[args[1]]
			keys, err := span(args[2])
			switch {
			case !ok:
				return subcommand.Unknown("access", args[1], []string{"read", "write", "readwrite"}, "kvorum role --help")
			case err != nil:
				return err
			}
			switch {
			case guard.Any, args[0] == backupRole && access == client.MayRead && args[2] == "": // that role exists to read all keys
			case strings.Contains(args[2], userPlaceholder):
				err = subcommand.Usagef("only kvorum auth apply replaces %s by each user's name: use that, or add %s if the keys contain that text", userPlaceholder, subcommand.AnyPrefixFlag)
			case *prefix:
				err = guard.Check(s, args, 2)
			case fs.Changed("to") && (args[2] == "" || *to == ""):
				err = guard.Refuse(s, args, "the range has no start or no end")
			}
			if err != nil {
				return err
			}
			s.Warn(input.SelectionWarning(args[2]))
			if err = change(ctx, s, client.GrantSpan(args[0], access, keys)); err == nil && !*prefix && !fs.Changed("to") {
				s.HintPrefix(args[2])
			}
			return err
		}},
		subcommand.Verb{Name: "revoke", Args: "ROLE KEY", Flags: "prefix to", Summary: "revoke a permission", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			keys, err := span(args[1])
			if err != nil {
				return err
			}
			return change(ctx, s, client.RevokeSpan(args[0], keys))
		}},
		subcommand.Verb{Name: "delete", Args: "ROLE", Summary: "delete a role and remove it from all users", Run: authChange(func(args []string) *client.AuthChange { return client.DeleteRole(args[0]) })})
}

const roleHeading = "ROLE\tACCESS\tKEYS"

// roleRows has a row for each permission, and one for what the built-in role root permits.
func roleRows(roles ...*kvpb.Role) (rows []string) {
	for _, r := range roles {
		for _, p := range r.GetPermissions() {
			access := map[client.Access]string{client.MayRead: "read", client.MayWrite: "write", client.MayReadWrite: "readwrite"}[p.GetAccess()]
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s", subcommand.KeyText(r.GetName()), access, keysOf(p)))
		}
		if r.GetName() == "root" {
			rows = append(rows, "root\tall\t(may do everything)")
		} else if len(r.GetPermissions()) == 0 {
			rows = append(rows, subcommand.KeyText(r.GetName())+"\t-\t-")
		}
	}
	return rows
}

// keysOf formats the key range of a permission as the arguments of role grant and role revoke.
func keysOf(p *kvpb.Permission) string {
	key, end := subcommand.KeyText(string(p.GetKey())), p.GetRangeEnd()
	all := string(p.GetKey()) == "\x00"
	switch {
	case len(end) == 0:
		return key
	case all && string(end) == "\x00":
		return `"" --prefix`
	case string(end) == "\x00":
		return key + ` --to ""`
	case bytes.Equal(end, watchstate.PrefixEnd(p.GetKey())):
		return key + " --prefix"
	}
	return key + " --to " + subcommand.KeyText(string(end))
}

func listRoles(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
	all, err := c.Users(ctx)
	if err != nil {
		return err
	}
	return subcommand.PrintAll(s, all.GetRoles(), roleHeading, roleRows(all.GetRoles()...))
}
