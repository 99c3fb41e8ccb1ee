package admincmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// MemberCommand returns kvorum member.
func MemberCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	var to client.Member
	fs.StringVar(&to.PeerAddress, "peer-address", "", "update: `HOST:PORT` for other nodes")
	fs.StringVar(&to.RouteAddress, "route-address", "", "update: `HOST:PORT` for NATS routes")
	fs.StringVar(&to.ClientAddress, "client-address", "", "update: `HOST:PORT` for clients")
	change := func(do func(*client.Client, context.Context, *client.Member) (*kvpb.MembersResponse, error)) subcommand.RunFunc {
		return subcommand.Connected(func(ctx context.Context, s *subcommand.Session, c *client.Client, args []string) error {
			if err := resolveMember(ctx, c, &to, args[0]); err != nil {
				return err
			}
			resp, err := do(c, ctx, &to)
			return printMembers(s, resp, err)
		})
	}
	return subcommand.WithVerbs(&subcommand.Command{Name: "member", Args: "[NAME]", Summary: "manage cluster membership", Flags: fs,
		Example: "kvorum member list\n" +
			"kvorum member remove node-3"},
		"\nTo add a node, start it with --join. A member that has not started yet has no name: use the number that list\n"+
			"shows. Every change prints the new membership.",
		subcommand.Verb{Name: "list", Summary: "print the members; a learner is catching up and does not vote", Run: subcommand.Connected(listMembers)},
		subcommand.Verb{Name: "remove", Args: "NAME", Summary: "remove a node permanently: it stops, and cannot rejoin with its data", Run: change((*client.Client).RemoveMember)},
		subcommand.Verb{Name: "promote", Args: "NAME", Summary: "make a learner a voter; this is automatic unless it was added to stay a learner", Run: change((*client.Client).PromoteMember)},
		subcommand.Verb{Name: "update", Args: "NAME", Flags: "peer-address route-address client-address", Summary: "change the addresses given as flags", Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			if to.PeerAddress+to.RouteAddress+to.ClientAddress == "" {
				return subcommand.Usagef("update requires at least one address flag: see kvorum member --help")
			}
			return change((*client.Client).UpdateMember)(ctx, s, args)
		}})
}

func listMembers(ctx context.Context, s *subcommand.Session, c *client.Client, _ []string) error {
	resp, err := c.Members(ctx)
	return printMembers(s, resp, err)
}

// resolveMember sets m to the unnamed member whose id is text, or else to the member whose name is text.
func resolveMember(ctx context.Context, c *client.Client, m *client.Member, text string) error {
	m.Name = text
	if len(text) != 16 {
		return nil // member ids are printed with 16 digits
	}
	now, err := c.Members(ctx)
	for _, a := range now.GetMembers() {
		if a.GetName() == "" && fmt.Sprintf("%016x", a.GetId()) == text {
			m.Name, m.Id = "", a.GetId()
		}
	}
	return err
}

func printMembers(s *subcommand.Session, resp *kvpb.MembersResponse, err error) error {
	if err != nil {
		return err
	}
	if resp.GetWarning() != "" {
		fmt.Fprintf(s.Err, "kvorum: %s\n", resp.GetWarning())
	}
	for _, m := range resp.GetMembers() {
		if why := m.GetTrouble(); why != "" {
			fmt.Fprintf(s.Err, "kvorum: %s: %s\n", m.GetName(), why)
		}
	}
	if s.Output == "json" {
		return s.JSON(resp)
	}
	var rows []string
	for _, m := range resp.GetMembers() {
		role := "voter"
		switch {
		case m.GetName() == "":
			role = "reserved"
		case m.GetLeader():
			role = "leader"
		case m.GetStandby():
			role = "standby"
		case m.GetLearner():
			role = "learner"
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%v\t%s\t%s\t%s", cmp.Or(m.GetName(), fmt.Sprintf("%016x", m.GetId())), role, m.GetReachable(),
			cmp.Or(m.GetPeerAddress(), "-"), cmp.Or(m.GetRouteAddress(), "-"), cmp.Or(m.GetClientAddress(), "-")))
	}
	// Never truncate the names and addresses, because users copy them.
	return s.Print(nil, term.Align(term.Cells("NAME\tROLE\tREACHABLE\tPEER ADDRESS\tROUTE ADDRESS\tCLIENT ADDRESS", rows), 0)...)
}
