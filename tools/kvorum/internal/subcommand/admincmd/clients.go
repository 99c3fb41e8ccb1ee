package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

const (
	// clientsShown is the default of --limit, and clientsWidth is the width of the tables if the output is not a terminal.
	clientsShown = 10
	clientsWidth = 80

	usageHeading = "REQ/S\tREFUSED/S\tIN/S\tOUT/S\tWATCHES\tLEASES"
)

// ClientsCommand returns kvorum clients.
func ClientsCommand() *subcommand.Command {
	flags := subcommand.FlagSet()
	ask := &kvpb.ClientsRequest{}
	flags.Int64Var(&ask.Limit, "limit", clientsShown, "list: print up to `N` users and N connections, at most 1000")
	flags.StringVar(&ask.User, "of", "", "list: only the user with this `name`")
	flags.BoolVar(&ask.Plain, "plain", false, "list: only the connections without TLS")
	c := subcommand.WithVerbs(&subcommand.Command{Name: "clients", Summary: "show what users and connections cost, or close a connection", Args: "[ID]", Flags: flags,
		Example: "kvorum clients\n" +
			"kvorum clients close node-2:41"},
		"Rates are measured for one second, on all nodes and etcd gateways. It needs the role root. A closed client\n"+
			"usually reconnects: stop it with kvorum user limit.",
		subcommand.Verb{Name: "list", Flags: "limit of plain", Summary: "print users and connections, the most expensive first (the default)",
			Run: func(ctx context.Context, s *subcommand.Session, _ []string) error { return listClients(ctx, s, ask) }},
		subcommand.Verb{Name: "close", Args: "ID", Summary: "close a connection, or delete an abandoned durable consumer", Run: subcommand.Connected(func(ctx context.Context, s *subcommand.Session, c *client.Client, args []string) error {
			if err := c.Disconnect(ctx, args[0]); err != nil {
				return err
			}
			return s.Print(&kvpb.DisconnectResponse{})
		})})
	run := c.Run
	c.Args, c.Least = "[list|close ID]", 0
	c.Run = func(ctx context.Context, s *subcommand.Session, args []string) error {
		if len(args) == 0 {
			args = []string{"list"}
		}
		return run(ctx, s, args)
	}
	return c
}

func listClients(ctx context.Context, s *subcommand.Session, ask *kvpb.ClientsRequest) error {
	if ask.Limit < 1 || ask.Limit > usage.RowsMax {
		return subcommand.Usagef("--limit %d is out of range: must be 1 to %d", ask.Limit, usage.RowsMax)
	}
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	resp, err := c.Clients(ctx, ask)
	if err != nil {
		return err
	}
	lines := clientLines
	if ask.Plain {
		lines = connectionLines
		if len(resp.Connections) == 0 && len(resp.Unanswered) == 0 {
			s.Logf("no open connection lacks TLS")
		} else if int64(len(resp.Connections)) == ask.Limit {
			s.Logf("there may be more connections without TLS: see --limit")
		}
	}
	if err := s.Print(resp, lines(resp, cmp.Or(s.Width, clientsWidth))...); err != nil || len(resp.Unanswered) == 0 {
		return err
	}
	return fmt.Errorf("%s did not answer, so the list is incomplete: see kvorum status", strings.Join(resp.Unanswered, ", "))
}

// clientLines formats a table of users and a table of connections.
func clientLines(resp *kvpb.ClientsResponse, width int) []string {
	var users []string
	total := int64(0)
	for _, u := range resp.Users {
		users = append(users, fmt.Sprintf("%s\t%d\t%s", userText(u.Name), u.Connections, usageCells(u.Usage, false)))
		total += u.Connections
	}
	lines := slices.Concat(term.Align(term.Cells("USER\tCONNS\t"+usageHeading, users), width), []string{""}, connectionLines(resp, width))
	if shown := int64(len(resp.Connections)); shown < total {
		lines = append(lines, fmt.Sprintf("%d of %d connections: see --limit and --of", shown, total))
	}
	return lines
}

// connectionLines formats a table of connections. Each connection has a second line that identifies its client.
func connectionLines(resp *kvpb.ClientsResponse, width int) (lines []string) {
	if len(resp.Connections) == 0 {
		return nil
	}
	unexplained := map[string]int64{} // by user: the refusals that no listed connection shows
	for _, u := range resp.Users {
		unexplained[u.Name] += u.Usage.GetRefusals()
	}
	for _, c := range resp.Connections {
		unexplained[c.User] -= c.Usage.GetRefusals()
	}
	var connections []string
	for _, c := range resp.Connections {
		connections = append(connections, subcommand.KeyText(c.Id)+"\t"+usageCells(c.Usage, unexplained[c.User] > 0))
	}
	for i, line := range term.Align(term.Cells("CONNECTION\t"+usageHeading, connections), 0) { // width 0, so that a connection's id is never truncated
		lines = append(lines, line)
		if i > 0 {
			lines = append(lines, term.Truncate(connectionText(resp.Connections[i-1]), width))
		}
	}
	return lines
}

func userText(name string) string { return subcommand.KeyText(cmp.Or(name, "(anonymous)")) }

func connectionText(c *kvpb.ConnectionUsage) string {
	if c.Kind == usage.KindConsumer {
		idle := time.Duration(c.AgeMillis) * time.Millisecond
		return fmt.Sprintf("  %s, durable consumer %s, without a client for %v", userText(c.User), subcommand.Text(c.Name), idle.Round(time.Second))
	}
	line := fmt.Sprintf("  %s, %s from %s", userText(c.User), subcommand.Text(c.Kind), subcommand.Text(c.Address))
	if c.Transport == usage.TransportPlain {
		line += " without TLS"
	}
	if c.Name != "" {
		line += ", " + subcommand.Text(c.Name)
	}
	return line
}

// usageCells formats a row's figures. If the row may lack refusals, it has a dash instead of 0.
func usageCells(u *kvpb.Usage, mayLackRefusals bool) string {
	refusals := strconv.FormatInt(u.GetRefusals(), 10)
	if mayLackRefusals && u.GetRefusals() == 0 && u.GetRequests() > 0 {
		refusals = "-"
	}
	return fmt.Sprintf("%d\t%s\t%s\t%s\t%d\t%d", u.GetRequests(), refusals, shortSize(u.GetReceivedBytes()), shortSize(u.GetSentBytes()), u.GetWatches(), u.GetLeases())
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
