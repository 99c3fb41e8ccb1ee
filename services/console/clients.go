package console

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/usage"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

var usageColumns = []column{{"Requests/s", "num"}, {"Refused/s", "num"}, {"In/s", "num"}, {"Out/s", "num"}, {"Watches", "num"}, {"Leases", "num"}}

func usageCells(u *kvpb.Usage) []cell {
	return []cell{{display.Count(u.GetRequests())}, {display.Count(u.GetRefusals())}, {display.Size(u.GetReceivedBytes())}, {display.Size(u.GetSentBytes())}, {display.Count(u.GetWatches())}, {display.Count(u.GetLeases())}}
}

func userName(name string) string { return cmp.Or(name, "(anonymous)") }

// measure requests the clients' usage, and returns it with a table that has no rows yet.
func measure(v *visit, title string, columns ...column) (*table, *kvpb.ClientsResponse, error) {
	resp, err := v.Clients(v.ctx, &kvpb.ClientsRequest{User: v.query("user"), Limit: clientsMax})
	t := &table{
		Title: title, Subject: v.query("user"), Columns: append(columns, usageColumns...), Empty: "No client is connected.",
		Text: "Measured for one second when this page was loaded. The most expensive come first, up to " + strconv.Itoa(clientsMax) + ".",
	}
	if silent := resp.GetUnanswered(); len(silent) > 0 {
		t.Alert = strings.Join(silent, ", ") + " did not answer, so the list is incomplete."
	}
	return t, resp, err
}

func usageTable(v *visit, _ *rights) (*table, error) {
	t, resp, err := measure(v, "Usage by user", column{Name: "User"}, column{"Connections", "num"})
	for _, u := range resp.GetUsers() {
		t.Rows = append(t.Rows, tableRow{
			Link:  href("/clients", "user", u.GetName()),
			Cells: append([]cell{{userName(u.GetName())}, {display.Count(u.GetConnections())}}, usageCells(u.GetUsage())...),
		})
	}
	return t, err
}

func clientsTable(v *visit, _ *rights) (*table, error) {
	t, resp, err := measure(v, "Clients", column{Name: "Connection"}, column{Name: "Client"})
	for _, c := range resp.GetConnections() {
		who := cell{userName(c.GetUser()), c.GetKind() + " from " + c.GetAddress()}
		if c.GetKind() == usage.KindConsumer {
			who[1] = "durable consumer without a client"
		}
		if c.GetName() != "" {
			who = append(who, c.GetName())
		}
		t.Rows = append(t.Rows, tableRow{
			Cells:   append([]cell{{c.GetId()}, who}, usageCells(c.GetUsage())...),
			Actions: []action{{"Close", href("/close", "id", c.GetId(), "user", c.GetUser()), true}},
		})
	}
	return t, err
}

var closeForm = form{
	Title: "Close this connection?", Text: "Most programs reconnect at once. To stop one, limit its user.", Button: "Close connection", Danger: true, Back: "/clients", About: "id",
	load: func(v *visit, f *formView) error {
		resp, err := v.Clients(v.ctx, &kvpb.ClientsRequest{User: v.query("user"), Limit: clientsMax})
		i := slices.IndexFunc(resp.GetConnections(), func(c *kvpb.ConnectionUsage) bool { return c.GetId() == f.Subject })
		if i < 0 {
			return cmp.Or(err, notFound("This connection is no longer in the list of clients."))
		}
		c := resp.GetConnections()[i]
		f.fact("User", userName(c.GetUser()))
		f.fact("Name", c.GetName())
		f.fact("Kind", c.GetKind())
		f.fact("Address", c.GetAddress())
		age := "Connected for"
		if c.GetKind() == usage.KindConsumer {
			age = "Without a client for"
		}
		f.figure(age, display.Span(display.Millis(c.GetAgeMillis())))
		f.confirm(func() error {
			if err := v.Disconnect(v.ctx, c.GetId()); !errors.Is(err, client.ErrNotFound) {
				return err
			}
			return nil // it has just closed
		}, c.GetUser(), c.GetName(), c.GetAddress()) // a node that restarts uses the same ids again
		return nil
	},
}

func limitsOf(l *client.Limits) (lines []string) {
	for _, one := range []struct {
		n    int64
		unit string
	}{{l.GetConnections(), "connections"}, {l.GetWatches(), "watches"}, {l.GetLeases(), "leases"}, {l.GetRate(), "requests/s"}} {
		if one.n > 0 {
			lines = append(lines, fmt.Sprintf("%s: %d", one.unit, one.n))
		}
	}
	if n := l.GetWriteRate(); n > 0 {
		lines = append(lines, "writes/s: "+sizeField(n))
	}
	return lines
}

var setLimitsForm = form{
	Title: "Limits", Text: "They apply at once: connections above a limit are closed. An empty limit means none.", Button: "Save limits", Back: "/users", About: "user",
	Fields: []field{
		{Name: "connections", Label: "Connections", Hint: "To each node and each etcd gateway."},
		{Name: "watches", Label: "Watches", Hint: "On each node and each etcd gateway."},
		{Name: "leases", Label: "Leases", Hint: "In the cluster."},
		{Name: "rate", Label: "Requests per second", Hint: "On each node."},
		{Name: "write-rate", Label: "Bytes of writes per second", Hint: "Such as 1MiB."},
	},
	load: func(v *visit, f *formView) error {
		u, err := f.user(v)
		if err != nil {
			return err
		}
		old := u.GetLimits()
		f.fact("Limits", limitsOf(old)...)
		f.initial("connections", numberField(old.GetConnections()))
		f.initial("watches", numberField(old.GetWatches()))
		f.initial("leases", numberField(old.GetLeases()))
		f.initial("rate", numberField(old.GetRate()))
		f.initial("write-rate", sizeField(old.GetWriteRate()))
		limits := &client.Limits{Connections: f.number("connections"), Watches: f.number("watches"), Leases: f.number("leases"), Rate: f.number("rate"), WriteRate: f.size("write-rate")}
		f.confirm(func() error { return f.changeUsers(v, client.SetLimits(u.GetName(), limits)) }, limitsOf(old))
		return nil
	},
}
