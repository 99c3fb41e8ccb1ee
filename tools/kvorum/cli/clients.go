package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

const (
	// clientsShown is the default of --limit, and clientsWidth that of the tables in a pipe.
	clientsShown = 10
	clientsWidth = 80

	usageHeading = "REQ/S\tREFUSED/S\tIN/S\tOUT/S\tWATCHES\tLEASES"
)

func clientsCommand() *command {
	flags := flagSet()
	ask := &kvpb.ClientsRequest{}
	flags.Int64Var(&ask.Limit, "limit", clientsShown, "list: print up to `N` users and N connections, at most 1000")
	flags.StringVar(&ask.User, "of", "", "list: only the user with this `name`")
	c := verbs(&command{name: "clients", summary: "show what users and connections cost, or close a connection", args: "[ID]", flags: flags,
		example: "kvorum clients\n" +
			"kvorum clients close node-2:41"},
		"Rates are measured for one second, on all nodes and etcd gateways. It needs the role root. A closed client\n"+
			"usually reconnects: stop it with kvorum user limit.",
		verb{"list", "", "limit of", "print users and connections, the most expensive first (the default)",
			func(ctx context.Context, s *session, _ []string) error { return listClients(ctx, s, ask) }},
		verb{"close", "ID", "", "close a connection, or delete an abandoned durable consumer", connected(func(ctx context.Context, s *session, c *client.Client, args []string) error {
			if err := c.Disconnect(ctx, args[0]); err != nil {
				return err
			}
			return s.print(&kvpb.DisconnectResponse{})
		})})
	run := c.run
	c.args, c.least = "[list|close ID]", 0
	c.run = func(ctx context.Context, s *session, args []string) error {
		if len(args) == 0 {
			args = []string{"list"}
		}
		return run(ctx, s, args)
	}
	return c
}

func listClients(ctx context.Context, s *session, ask *kvpb.ClientsRequest) error {
	if ask.Limit < 1 || ask.Limit > usage.RowsMax {
		return usagef("--limit %d is out of range: must be 1 to %d", ask.Limit, usage.RowsMax)
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	resp, err := c.Clients(ctx, ask)
	if err != nil {
		return err
	}
	if err := s.print(resp, clientLines(resp, cmp.Or(s.width, clientsWidth))...); err != nil || len(resp.Unanswered) == 0 {
		return err
	}
	s.logf("%s did not answer, so the list is incomplete: see kvorum status", strings.Join(resp.Unanswered, ", "))
	return nil
}

// clientLines formats a table of users, and one of connections with a second line that says who each is.
func clientLines(resp *kvpb.ClientsResponse, width int) []string {
	var users, connections []string
	total := int64(0)
	for _, u := range resp.Users {
		users = append(users, fmt.Sprintf("%s\t%d\t%s", userText(u.Name), u.Connections, usageCells(u.Usage)))
		total += u.Connections
	}
	for _, c := range resp.Connections {
		connections = append(connections, keyText(c.Id)+"\t"+usageCells(c.Usage))
	}
	lines := append(term.Align(term.Cells("USER\tCONNS\t"+usageHeading, users), width), "")
	for i, line := range term.Align(term.Cells("CONNECTION\t"+usageHeading, connections), 0) { // an id is never cut
		lines = append(lines, line)
		if i > 0 {
			lines = append(lines, term.Truncate(connectionText(resp.Connections[i-1]), width))
		}
	}
	if shown := int64(len(connections)); shown < total {
		lines = append(lines, fmt.Sprintf("%d of %d connections: see --limit and --of", shown, total))
	}
	return lines
}

func userText(name string) string { return keyText(cmp.Or(name, "(anonymous)")) }

func connectionText(c *kvpb.ConnectionUsage) string {
	if c.Kind == usage.KindConsumer {
		idle := time.Duration(c.AgeMillis) * time.Millisecond
		return fmt.Sprintf("  %s, durable consumer %s, without a client for %v", userText(c.User), text(c.Name), idle.Round(time.Second))
	}
	line := fmt.Sprintf("  %s, %s from %s", userText(c.User), text(c.Kind), text(c.Address))
	if c.Name != "" {
		line += ", " + text(c.Name)
	}
	return line
}

func usageCells(u *kvpb.Usage) string {
	return fmt.Sprintf("%d\t%d\t%s\t%s\t%d\t%d", u.GetRequests(), u.GetRefusals(), shortSize(u.GetReceivedBytes()), shortSize(u.GetSentBytes()), u.GetWatches(), u.GetLeases())
}

// shortSize formats bytes in at most five characters, such as 1.5M.
func shortSize(n int64) string {
	f, unit := float64(n), ""
	for _, next := range "KMGTPE" {
		if f >= 1000 {
			f, unit = f/1024, string(next)
		}
	}
	if unit != "" && f < 10 {
		return strconv.FormatFloat(f, 'f', 1, 64) + unit
	}
	return strconv.FormatFloat(f, 'f', 0, 64) + unit
}
