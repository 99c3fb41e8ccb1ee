package manage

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
	"github.com/kvorum/kvorum/services/console/internal/page"
)

var usageColumns = []page.Column{{Name: "Requests/s", Class: "num"}, {Name: "Refused/s", Class: "num"}, {Name: "In/s", Class: "num"}, {Name: "Out/s", Class: "num"}, {Name: "Watches", Class: "num"}, {Name: "Leases", Class: "num"}}

func usageCells(u *kvpb.Usage) []page.Cell {
	return []page.Cell{{display.Count(u.GetRequests())}, {display.Count(u.GetRefusals())}, {display.Size(u.GetReceivedBytes())}, {display.Size(u.GetSentBytes())}, {display.Count(u.GetWatches())}, {display.Count(u.GetLeases())}}
}

func userName(name string) string { return cmp.Or(name, "(anonymous)") }

// measure requests the clients' usage, and returns it with a table that has no rows yet.
func measure(v *page.Visit, title string, columns ...page.Column) (*page.Table, *kvpb.ClientsResponse, error) {
	resp, err := v.Clients(v.Ctx, &kvpb.ClientsRequest{User: v.Query("user"), Limit: clientsMax})
	t := &page.Table{
		Title: title, Subject: v.Query("user"), Columns: append(columns, usageColumns...), Empty: "No client is connected.",
		Text: "Measured for one second when this page was loaded. The most expensive come first, up to " + strconv.Itoa(clientsMax) + ".",
	}
	if silent := resp.GetUnanswered(); len(silent) > 0 {
		t.Alert = strings.Join(silent, ", ") + " did not answer, so the list is incomplete."
	}
	return t, resp, err
}

func UsageTable(v *page.Visit, _ *page.Rights) (*page.Table, error) {
	t, resp, err := measure(v, "Usage by user", page.Column{Name: "User"}, page.Column{Name: "Connections", Class: "num"})
	for _, u := range resp.GetUsers() {
		t.Rows = append(t.Rows, page.Row{
			Link:  page.Href("/clients", "user", u.GetName()),
			Cells: append([]page.Cell{{userName(u.GetName())}, {display.Count(u.GetConnections())}}, usageCells(u.GetUsage())...),
		})
	}
	return t, err
}

func ClientsTable(v *page.Visit, _ *page.Rights) (*page.Table, error) {
	t, resp, err := measure(v, "Clients", page.Column{Name: "Connection"}, page.Column{Name: "Client"})
	for _, c := range resp.GetConnections() {
		who := page.Cell{userName(c.GetUser()), c.GetKind() + " from " + c.GetAddress()}
		if c.GetKind() == usage.KindConsumer {
			who[1] = "durable consumer without a client"
		}
		if c.GetName() != "" {
			who = append(who, c.GetName())
		}
		t.Rows = append(t.Rows, page.Row{
			Cells:   append([]page.Cell{{c.GetId()}, who}, usageCells(c.GetUsage())...),
			Actions: []page.Action{{Name: "Close", Href: page.Href("/close", "id", c.GetId(), "user", c.GetUser()), Danger: true}},
		})
	}
	return t, err
}

var CloseForm = page.Form{
	Title: "Close this connection?", Text: "Most programs reconnect at once. To stop one, limit its user.", Button: "Close connection", Danger: true, Back: "/clients", About: "id",
	Load: func(v *page.Visit, f *page.FormView) error {
		resp, err := v.Clients(v.Ctx, &kvpb.ClientsRequest{User: v.Query("user"), Limit: clientsMax})
		i := slices.IndexFunc(resp.GetConnections(), func(c *kvpb.ConnectionUsage) bool { return c.GetId() == f.Subject })
		if i < 0 {
			return cmp.Or(err, page.NotFound("This connection is no longer in the list of clients."))
		}
		c := resp.GetConnections()[i]
		f.Fact("User", userName(c.GetUser()))
		f.Fact("Name", c.GetName())
		f.Fact("Kind", c.GetKind())
		f.Fact("Address", c.GetAddress())
		age := "Connected for"
		if c.GetKind() == usage.KindConsumer {
			age = "Without a client for"
		}
		f.Figure(age, display.Span(display.Millis(c.GetAgeMillis())))
		f.Confirm(func() error {
			if err := v.Disconnect(v.Ctx, c.GetId()); !errors.Is(err, client.ErrNotFound) {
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
		lines = append(lines, "writes: "+display.Spaced(display.Size(n))+"/s")
	}
	return lines
}

var SetLimitsForm = page.Form{
	Title: "Limits", Text: "They apply at once: connections above a limit are closed. An empty limit means none.", Button: "Save limits", Back: "/users", About: "user",
	Fields: []page.Field{
		{Name: "connections", Label: "Connections", Hint: "To each node and each etcd gateway."},
		{Name: "watches", Label: "Watches", Hint: "On each node and each etcd gateway."},
		{Name: "leases", Label: "Leases", Hint: "In the cluster."},
		{Name: "rate", Label: "Requests per second", Hint: "On each node."},
		{Name: "write-rate", Label: "Bytes of writes per second", Hint: "Such as 1MiB."},
	},
	Load: func(v *page.Visit, f *page.FormView) error {
		u, err := loadUser(v, f)
		if err != nil {
			return err
		}
		old := u.GetLimits()
		f.Fact("Limits", limitsOf(old)...)
		f.Initial("connections", page.NumberField(old.GetConnections()))
		f.Initial("watches", page.NumberField(old.GetWatches()))
		f.Initial("leases", page.NumberField(old.GetLeases()))
		f.Initial("rate", page.NumberField(old.GetRate()))
		f.Initial("write-rate", page.SizeField(old.GetWriteRate()))
		limits := &client.Limits{Connections: f.Number("connections"), Watches: f.Number("watches"), Leases: f.Number("leases"), Rate: f.Number("rate"), WriteRate: f.Size("write-rate")}
		f.Confirm(func() error { return changeUsers(v, f, client.SetLimits(u.GetName(), limits)) }, limitsOf(old), old.GetWriteRate())
		return nil
	},
}
