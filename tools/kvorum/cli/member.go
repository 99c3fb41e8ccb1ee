package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

func memberCommand() *command {
	fs := flagSet()
	var to client.Member
	fs.StringVar(&to.PeerAddress, "peer-address", "", "update: `HOST:PORT` for other nodes")
	fs.StringVar(&to.RouteAddress, "route-address", "", "update: `HOST:PORT` for NATS routes")
	fs.StringVar(&to.ClientAddress, "client-address", "", "update: `HOST:PORT` for clients")
	return &command{
		name: "member", args: "list|remove|promote|update [NAME]", summary: "manage cluster membership",
		example: "kvorum member list\n" +
			"kvorum member remove node-3",
		least: 1, most: 2, flags: fs,
		details: "  list           print the members; a learner is catching up and does not vote\n" +
			"  remove NAME    remove a node permanently: it stops, and cannot rejoin with its data\n" +
			"  promote NAME   make a learner a voter; this is automatic unless it was added to stay a learner\n" +
			"  update NAME    change the addresses given as flags\n\n" +
			"To add a node, start it with --join. A member that has not started yet has no name: use the number that list\n" +
			"shows. Every change prints the new membership.",
		run: func(ctx context.Context, s *session, args []string) error {
			change, ok := map[string]func(*client.Client, context.Context, *client.Member) (*kvpb.MembersResponse, error){
				"list":    nil,
				"remove":  (*client.Client).RemoveMember,
				"promote": (*client.Client).PromoteMember,
				"update":  (*client.Client).UpdateMember,
			}[args[0]]
			addresses := to.PeerAddress != "" || to.RouteAddress != "" || to.ClientAddress != ""
			switch {
			case !ok:
				return unknown("member command", args[0], []string{"list", "remove", "promote", "update"}, "kvorum member --help")
			case change == nil && len(args) > 1, change != nil && len(args) == 1:
				return usagef("%s after %s: see kvorum member --help", given(len(args)-1), args[0])
			case addresses != (args[0] == "update"):
				return usagef("address flags apply only to update, which requires at least one: see kvorum member --help")
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			if change == nil {
				return s.printMembers(c.Members(ctx))
			}
			if err := meant(ctx, c, &to, args[1]); err != nil {
				return err
			}
			return s.printMembers(change(c, ctx, &to))
		},
	}
}

// meant says which member a command is about: the one that has no name and that id, or
// else the one that is called so.
func meant(ctx context.Context, c *client.Client, m *client.Member, text string) error {
	m.Name = text
	if len(text) != 16 {
		return nil // no id, as they are printed
	}
	now, err := c.Members(ctx)
	for _, a := range now.GetMembers() {
		if a.GetName() == "" && fmt.Sprintf("%016x", a.GetId()) == text {
			m.Name, m.Id = "", a.GetId()
		}
	}
	return err
}

func (s *session) printMembers(resp *kvpb.MembersResponse, err error) error {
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
	if s.output == "json" {
		return s.json(resp)
	}
	var rows []string
	for _, m := range resp.GetMembers() {
		role := "voter"
		switch {
		case m.GetName() == "":
			role = "reserved"
		case m.GetLeader():
			role = "leader"
		case m.GetLearner():
			role = "learner"
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%v\t%s\t%s\t%s", cmp.Or(m.GetName(), fmt.Sprintf("%016x", m.GetId())), role, m.GetReachable(),
			cmp.Or(m.GetPeerAddress(), "-"), cmp.Or(m.GetRouteAddress(), "-"), cmp.Or(m.GetClientAddress(), "-")))
	}
	// Names and addresses are to be used: they are not cut where they do not fit.
	return s.print(nil, term.Align(term.Cells("NAME\tROLE\tREACHABLE\tPEER ADDRESS\tROUTE ADDRESS\tCLIENT ADDRESS", rows), 0)...)
}
