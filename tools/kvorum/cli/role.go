package cli

import (
	"bytes"
	"context"
	"fmt"

	"github.com/kvorum/kvorum/internal/input/userinput"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/client/watchstate"
)

func roleCommand() *command {
	fs := flagSet()
	prefix := fs.Bool("prefix", false, "grant, revoke: all keys that begin with KEY; \"\" means all keys")
	to := fs.String("to", "", "grant, revoke: the range from KEY up to, but excluding, this `key`; \"\" means no end")
	span := func(key string) (client.Span, error) {
		switch {
		case *prefix && fs.Changed("to"):
			return client.Span{}, usagef("--prefix and --to are mutually exclusive")
		case *prefix:
			return client.Prefix(key), nil
		case fs.Changed("to"):
			return client.Interval(key, *to), nil
		}
		return client.Key(key), nil
	}
	change := func(ctx context.Context, s *session, c *client.AuthChange) error {
		return authChange(func([]string) *client.AuthChange { return c })(ctx, s, nil)
	}
	return verbs(&command{name: "role", summary: "manage roles and permissions (RBAC)", args: "[ARGUMENT...]", flags: fs, lenient: true,
		example: "kvorum role add db\n" +
			"kvorum role grant db readwrite /db/ --prefix\n" +
			"kvorum user grant alice db"},
		"ACCESS is read, write or readwrite. grant replaces an existing permission for the same range; revoke removes\n"+
			"the permission for exactly that range. The built-in role root permits everything.",
		verb{"list", "", "", "print all roles", connected(listRoles)},
		verb{"show", "ROLE", "", "print a role's permissions", connected(func(ctx context.Context, s *session, c *client.Client, args []string) error {
			r, err := c.Role(ctx, args[0])
			if err != nil {
				return err
			}
			return printAll(s, []*kvpb.Role{r}, roleHeading, roleRows(r))
		})},
		verb{"add", "ROLE", "", "create a role without permissions", func(ctx context.Context, s *session, args []string) error {
			s.warn(userinput.NameWarning(args[0]))
			return change(ctx, s, client.AddRole(args[0]))
		}},
		verb{"grant", "ROLE ACCESS KEY", "prefix to", "grant access to a key or range", func(ctx context.Context, s *session, args []string) error {
			access, ok := map[string]client.Access{"read": client.MayRead, "write": client.MayWrite, "readwrite": client.MayReadWrite}[args[1]]
			keys, err := span(args[2])
			switch {
			case !ok:
				return unknown("access", args[1], []string{"read", "write", "readwrite"}, "kvorum role --help")
			case err != nil:
				return err
			}
			s.warn(userinput.SelectionWarning(args[2]))
			if err = change(ctx, s, client.GrantSpan(args[0], access, keys)); err == nil && !*prefix && !fs.Changed("to") {
				s.hintPrefix(args[2])
			}
			return err
		}},
		verb{"revoke", "ROLE KEY", "prefix to", "revoke a permission", func(ctx context.Context, s *session, args []string) error {
			keys, err := span(args[1])
			if err != nil {
				return err
			}
			return change(ctx, s, client.RevokeSpan(args[0], keys))
		}},
		verb{"delete", "ROLE", "", "delete a role and remove it from all users", authChange(func(args []string) *client.AuthChange { return client.DeleteRole(args[0]) })})
}

const roleHeading = "ROLE\tACCESS\tKEYS"

// roleRows has a row for each permission.
func roleRows(roles ...*kvpb.Role) (rows []string) {
	for _, r := range roles {
		for _, p := range r.GetPermissions() {
			access := map[client.Access]string{client.MayRead: "read", client.MayWrite: "write", client.MayReadWrite: "readwrite"}[p.GetAccess()]
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s", keyText(r.GetName()), access, keysOf(p)))
		}
		if len(r.GetPermissions()) == 0 {
			rows = append(rows, keyText(r.GetName())+"\t-\t-")
		}
	}
	return rows
}

// keysOf tells the keys of a permission as the flags of grant and revoke give them.
func keysOf(p *kvpb.Permission) string {
	key, end := keyText(string(p.GetKey())), p.GetRangeEnd()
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
	return key + " --to " + keyText(string(end))
}

func listRoles(ctx context.Context, s *session, c *client.Client, _ []string) error {
	all, err := c.Users(ctx)
	if err != nil {
		return err
	}
	return printAll(s, all.GetRoles(), roleHeading, roleRows(all.GetRoles()...))
}
