package clients

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// userTable sums up users by name.
type userTable map[string]*kvpb.UserUsage

func (t userTable) of(name string) *kvpb.UserUsage {
	if t[name] == nil {
		t[name] = &kvpb.UserUsage{Name: name, Usage: new(kvpb.Usage)}
	}
	return t[name]
}

func (t userTable) add(rows ...*kvpb.UserUsage) {
	for _, u := range rows {
		sum := t.of(u.GetName())
		sum.Connections += u.GetConnections()
		usage.Add(sum.Usage, u.GetUsage())
	}
}

// rows returns the users by name.
func (t userTable) rows() []*kvpb.UserUsage {
	return slices.SortedFunc(maps.Values(t), func(a, b *kvpb.UserUsage) int { return cmp.Compare(a.Name, b.Name) })
}

// Merge combines the samples of all nodes.
//
// Requests are counted twice: by the NATS server or the gateway, which see a batch as one, and by the
// node that answers, which sees neither events nor what the fan-out answers. The higher count is shown.
func (l *Ledger) Merge(ask *kvpb.ClientsRequest, samples []Sample) *kvpb.ClientsResponse {
	users, served, senders := userTable{}, userTable{}, bySender{}
	var connections []connection
	gateways := map[string]report{}
	for _, s := range samples {
		users.add(s.Connected...)
		served.add(s.Served...)
		connections = append(connections, s.Connections...)
		for _, u := range s.Senders {
			usage.Add(senders.of(u.Sender), u.Usage)
		}
		for _, r := range s.Gateways { // behind a hub, a gateway reports to any node
			if other, ok := gateways[r.Report.Id]; !ok || r.Trusted && !other.Trusted || r.Trusted == other.Trusted && r.Age < other.Age {
				gateways[r.Report.Id] = r
			}
		}
	}
	for _, r := range gateways {
		users.add(r.Report.Users...)
		for _, c := range r.Report.Connections {
			connections = append(connections, connection{c, []string{c.Address}})
		}
	}
	for name, u := range served {
		usage.Raise(users.of(name).Usage, u.Usage)
	}
	if p := l.state(); p.Judge != nil {
		for name, u := range p.Judge.Users {
			if leases := p.LeasesOf(u); leases > 0 || users[name] != nil {
				row := users.of(name)
				row.Usage.Leases, row.Limits = leases, u.Limits
			}
		}
	}
	limit := int(cmp.Or(ask.Limit, usage.RowsDefault))
	rows := slices.DeleteFunc(users.rows(), func(u *kvpb.UserUsage) bool { return ask.User != "" && u.Name != ask.User })
	return &kvpb.ClientsResponse{Users: usage.Costliest(rows, limit), Connections: joinSenders(connections, senders, ask.User, limit)}
}

// joinSenders gives connections the figures of their senders, and returns the most expensive ones.
// Those of gateways come last: their clients have rows of their own.
func joinSenders(all []connection, senders bySender, user string, limit int) []*kvpb.ConnectionUsage {
	slices.SortFunc(all, func(a, b connection) int {
		return cmp.Or(cmp.Compare(b.AgeMillis, a.AgeMillis), cmp.Compare(a.Id, b.Id))
	})
	var clients, gateways []*kvpb.ConnectionUsage
	for _, c := range all {
		if user != "" && c.User != user {
			continue
		}
		sent := new(kvpb.Usage)
		for _, name := range c.Senders {
			usage.Add(sent, senders[sender{c.User, name}])
			delete(senders, sender{c.User, name}) // several connections of a process can have the name
		}
		row, watches := proto.CloneOf(c.ConnectionUsage), sent.Watches+c.GetUsage().GetWatches()
		usage.Raise(sent, c.Usage)
		sent.Watches, row.Usage = watches, sent
		if row.Kind == usage.KindGateway {
			gateways = append(gateways, row)
		} else {
			clients = append(clients, row)
		}
	}
	clients = usage.Costliest(clients, limit)
	return append(clients, usage.Costliest(gateways, limit-len(clients))...)
}
