package limits

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// userTable has the total usage of each user, by name. The Usage of an entry is never nil.
type userTable map[string]*kvpb.UserUsage

func (t userTable) entryOf(name string) *kvpb.UserUsage {
	if t[name] == nil {
		t[name] = &kvpb.UserUsage{Name: name, Usage: new(kvpb.Usage)}
	}
	return t[name]
}

func (t userTable) add(rows ...*kvpb.UserUsage) {
	for _, u := range rows {
		sum := t.entryOf(u.GetName())
		sum.Connections += u.GetConnections()
		usage.Add(sum.Usage, u.GetUsage())
	}
}

// rows returns the users, sorted by name.
func (t userTable) rows() []*kvpb.UserUsage {
	return slices.SortedFunc(maps.Values(t), func(a, b *kvpb.UserUsage) int { return cmp.Compare(a.Name, b.Name) })
}

// Merge combines the samples of all nodes.
//
// Requests are counted in two places, and the list shows the higher count. The NATS server or the gateway that has the connection
// counts a batch as one request. The node that answers counts each part of a batch, but sees neither events nor the requests that
// the fan-out answers.
//
// For example, a client of node 1 sends 10 batches of 20 puts in a second, and node 2 leads. The sample
// of node 1 has 10 requests for the connection, and that of node 2 has 200 for the sender with the
// connection's inbox. The list shows 200 requests for the connection and for its user.
func (l *Ledger) Merge(ask *kvpb.ClientsRequest, samples []Sample) *kvpb.ClientsResponse {
	users, served, senders := userTable{}, userTable{}, bySender{}
	var connections []sampledConnection
	gateways := map[string]gatewayReport{}
	for _, s := range samples {
		users.add(s.Connected...)
		served.add(s.Served...)
		connections = append(connections, s.Connections...)
		for _, u := range s.Senders {
			usage.Add(senders.entryOf(u.Sender), u.Usage)
		}
		for _, r := range s.Gateways {
			other, known := gateways[r.Report.Id]
			if !known || r.supersedes(other) {
				gateways[r.Report.Id] = r
			}
		}
	}
	for _, r := range gateways {
		users.add(r.Report.Users...)
		for _, c := range r.Report.Connections {
			connections = append(connections, sampledConnection{c, []string{c.Address}})
		}
	}
	for name, u := range served {
		usage.Raise(users.entryOf(name).Usage, u.Usage)
	}
	users.setLeasesAndLimits(l.state())
	limit := int(cmp.Or(ask.Limit, usage.RowsDefault))
	rows := slices.DeleteFunc(users.rows(), func(u *kvpb.UserUsage) bool { return ask.User != "" && u.Name != ask.User })
	return &kvpb.ClientsResponse{Users: usage.Costliest(rows, limit), Connections: joinSenders(filterClients(connections, ask), senders, ask.User, limit)}
}

// supersedes reports whether r should be used instead of other, which is a report of the same gateway. Several nodes can have a
// report of one gateway, because a gateway that connects through a leaf link reports to any node. A trusted report wins, and
// otherwise the newer report.
func (r gatewayReport) supersedes(other gatewayReport) bool {
	if r.Trusted != other.Trusted {
		return r.Trusted
	}
	return r.Age < other.Age
}

// setLeasesAndLimits sets each user's limits and number of leases from the replicated state. The state's number is exact, whereas
// each node remembers only the leases that it has granted. A user that has nothing but leases gets a row too.
func (t userTable) setLeasesAndLimits(p *mvcc.Published) {
	if p.Judge == nil {
		return
	}
	for name, u := range p.Judge.Users {
		leases := p.LeasesOf(u)
		if leases > 0 || t[name] != nil {
			row := t.entryOf(name)
			row.Usage.Leases, row.Limits = leases, u.Limits
		}
	}
}

// joinSenders adds the usage that the answering nodes have counted by sender name to the matching connections. It returns up to
// limit connections, the most expensive ones. The gateways' own connections come last, because the gateways' clients have rows of
// their own.
//
// Several connections of a process can match one sender name. Only the oldest of them gets that sender's usage, so that the usage
// is counted once. The refusals of requests without a sender name are counted for a connection if no other one of its user can have
// sent those requests.
func joinSenders(all []sampledConnection, senders bySender, user string, limit int) []*kvpb.ConnectionUsage {
	slices.SortFunc(all, func(a, b sampledConnection) int {
		return cmp.Or(cmp.Compare(b.AgeMillis, a.AgeMillis), cmp.Compare(a.Id, b.Id))
	})
	var clients, gateways []*kvpb.ConnectionUsage
	unnamed := map[string][]*kvpb.Usage{} // by user: the connections with requests that no node has counted under their name
	for _, c := range all {
		if user != "" && c.User != user {
			continue
		}
		sent := new(kvpb.Usage)
		for _, name := range c.Senders {
			usage.Add(sent, senders[senderCounters{c.User, name}])
			delete(senders, senderCounters{c.User, name})
		}
		if sent.Requests == 0 && c.GetUsage().GetRequests() > 0 {
			unnamed[c.User] = append(unnamed[c.User], sent)
		}
		// The sender's watches are KeyValue consumers, and the connection's watches are subscriptions. They do not overlap, so
		// they are added.
		watches := sent.Watches + c.GetUsage().GetWatches()
		usage.Raise(sent, c.Usage)
		sent.Watches = watches
		row := proto.CloneOf(c.ConnectionUsage)
		row.Usage = sent
		if row.Kind == usage.KindGateway {
			gateways = append(gateways, row)
		} else {
			clients = append(clients, row)
		}
	}
	for name, of := range unnamed {
		if refusals := senders[senderCounters{name, ""}].GetRefusals(); len(of) == 1 {
			of[0].Refusals = max(of[0].Refusals, min(refusals, of[0].Requests))
		}
	}
	clients = usage.Costliest(clients, limit)
	return append(clients, usage.Costliest(gateways, limit-len(clients))...)
}
