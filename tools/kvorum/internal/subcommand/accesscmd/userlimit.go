package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// limitFlags maps the flags of user limit to the fields of l.
func limitFlags(l *client.Limits) map[string]*int64 {
	return map[string]*int64{"connections": &l.Connections, "watches": &l.Watches, "leases": &l.Leases, "rate": &l.Rate, "write-rate": &l.WriteRate}
}

// limitVerb returns the verb user limit, and adds its flags to flags.
func limitVerb(flags *pflag.FlagSet) subcommand.Verb {
	given := new(client.Limits)
	flags.Int64Var(&given.Connections, "connections", 0, "limit: `N` connections to each node and each etcd gateway")
	flags.Int64Var(&given.Watches, "watches", 0, "limit: `N` watches on each node and each etcd gateway")
	flags.Int64Var(&given.Leases, "leases", 0, "limit: `N` leases in the cluster")
	flags.Int64Var(&given.Rate, "rate", 0, "limit: `N` requests per second on each node")
	flags.Int64Var(&given.WriteRate, "write-rate", 0, "limit: `bytes` of writes per second, such as 1MiB")
	return subcommand.Verb{Name: "limit", Args: "NAME", Flags: "connections watches leases rate write-rate", Summary: "change the limits that flags name, at once; 0 removes one",
		Run: subcommand.Connected(func(ctx context.Context, s *subcommand.Session, c *client.Client, args []string) error {
			u, err := c.User(ctx, args[0])
			if err != nil {
				return err
			}
			limits, changed := cmp.Or(proto.CloneOf(u.Limits), new(client.Limits)), false
			for name, field := range limitFlags(limits) {
				if flags.Changed(name) {
					*field, changed = *limitFlags(given)[name], true
				}
			}
			if !changed {
				return s.Print(u, limitsText(u.Limits))
			}
			if err := changeUsers(ctx, s, c, client.SetLimits(u.Name, limits)); err != nil {
				return err
			}
			if status, err := c.AuthStatus(ctx); err == nil && !status.Enabled {
				s.Logf("limits have no effect until authentication is enabled: see kvorum auth enable")
			}
			return nil
		})}
}

// limitsText describes the limits of a user.
func limitsText(l *client.Limits) string {
	var all []string
	for _, one := range []struct {
		n    int64
		unit string
	}{{l.GetConnections(), "connections"}, {l.GetWatches(), "watches"}, {l.GetLeases(), "leases"}, {l.GetRate(), "requests/s"}} {
		if one.n > 0 {
			all = append(all, fmt.Sprintf("%d %s", one.n, one.unit))
		}
	}
	if n := l.GetWriteRate(); n > 0 {
		all = append(all, subcommand.Size(uint64(n))+"/s of writes")
	}
	return "limits: " + cmp.Or(strings.Join(all, ", "), "none")
}

// ownLimitLines formats the limits of the current user beside its usage. Without limits, there are no lines.
func ownLimitLines(status *kvpb.AuthStatusResponse) []string {
	limits := status.GetLimits()
	var rows []string
	add := func(limit int64, format string, args ...any) {
		if limit > 0 {
			rows = append(rows, fmt.Sprintf(format, args...))
		}
	}
	add(limits.GetConnections(), "connections to this node\t%d\t%d", limits.GetConnections(), status.GetConnections())
	add(limits.GetWatches(), "watches on this node\t%d\t%d", limits.GetWatches(), status.GetWatches())
	add(limits.GetLeases(), "leases\t%d\t%d", limits.GetLeases(), status.GetLeases())
	add(limits.GetRate(), "requests per second\t%d\t-", limits.GetRate())
	add(limits.GetWriteRate(), "writes per second\t%s\t-", subcommand.Size(uint64(limits.GetWriteRate())))
	if len(rows) == 0 {
		return nil
	}
	return append([]string{""}, term.Align(term.Cells("RESOURCE\tLIMIT\tUSED", rows), 0)...)
}
