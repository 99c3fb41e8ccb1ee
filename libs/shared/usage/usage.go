// Package usage has the code for accounting clients that nodes, fan-outs and etcd gateways share: the ranking by cost, the limits
// of reports, token buckets, and the error for a user who is over a limit.
package usage

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// Interval is the time over which rates are measured, and between the reports of a gateway.
	Interval = time.Second
	// RowsMax bounds the number of users and of connections in a ClientsResponse. RowsDefault applies if the request sets no
	// limit.
	RowsMax, RowsDefault = 1000, 100
	// GatewayRowsMax bounds each list in the report of a gateway.
	GatewayRowsMax = 200
	// TextBytesMax bounds each text in a report.
	TextBytesMax = api.MaxUserNameBytes
	// GatewaySuffix ends the id of a gateway. That id cannot be mistaken for the name of a node, which has no dot.
	GatewaySuffix = ".etcd"
	// ConsumerSuffix follows the name of a node in the id of a durable consumer.
	ConsumerSuffix = ".kv"
	// Reauthorization is the api.HeaderSender with which a gateway checks an existing watch after users have changed.
	Reauthorization = "reauthorization"
)

// The kinds of connections.
const (
	KindNATS    = "nats"
	KindLeaf    = "leaf"
	KindEtcd    = "etcd"
	KindGateway = "gateway"
	// KindConsumer is not a connection, but a durable consumer of the KeyValue API that has no client.
	KindConsumer = "consumer"
)

// The transports of connections.
const (
	TransportTLS   = "tls"
	TransportPlain = "plain"
)

// Transport returns the transport of a connection.
func Transport(hasTLS bool) string {
	if hasTLS {
		return TransportTLS
	}
	return TransportPlain
}

// NotChecked begins the refusal of a connection of which nobody knows whether it could log in.
const NotChecked = "not checked: "

// cost ranks a user or connection. One request per second weighs as much as 4 KiB per second, or as ten watches or leases.
func cost(u *kvpb.Usage) float64 {
	return float64(u.GetRequests()) + float64(u.GetReceivedBytes()+u.GetSentBytes())/4096 + float64(u.GetWatches()+u.GetLeases())/10
}

// Costliest sorts users or connections, the most expensive first, and returns up to n of them. The
// order of equal ones is kept.
func Costliest[T interface{ GetUsage() *kvpb.Usage }](all []T, n int) []T {
	slices.SortStableFunc(all, func(a, b T) int { return cmp.Compare(cost(b.GetUsage()), cost(a.GetUsage())) })
	return all[:min(len(all), n)]
}

// Add adds u, which may be nil, to sum.
func Add(sum, u *kvpb.Usage) { combine(sum, u, func(a, b int64) int64 { return a + b }) }

// Raise sets each field of to to the maximum of its own value and that in u. It combines two counts that each miss some requests.
func Raise(to, u *kvpb.Usage) { combine(to, u, func(a, b int64) int64 { return max(a, b) }) }

// Rates returns the rates per second between two counts that are a period apart. Watches and leases are copied from now. before
// may be nil. A positive difference is never rounded down to 0.
func Rates(now, before *kvpb.Usage, period time.Duration) *kvpb.Usage {
	u := proto.CloneOf(now)
	combine(u, before, func(a, b int64) int64 { return a - b })
	u.Watches, u.Leases = now.Watches, now.Leases
	for _, n := range [...]*int64{&u.Requests, &u.Refusals, &u.ReceivedBytes, &u.SentBytes} {
		if *n > 0 {
			*n = max(1, int64(float64(*n)/max(period, time.Millisecond).Seconds()+0.5))
		}
	}
	return u
}

func combine(to, u *kvpb.Usage, f func(a, b int64) int64) {
	to.Requests, to.Refusals = f(to.Requests, u.GetRequests()), f(to.Refusals, u.GetRefusals())
	to.ReceivedBytes, to.SentBytes = f(to.ReceivedBytes, u.GetReceivedBytes()), f(to.SentBytes, u.GetSentBytes())
	to.Watches, to.Leases = f(to.Watches, u.GetWatches()), f(to.Leases, u.GetLeases())
}

// Clip returns a copy of a text that a client chose, as valid UTF-8 of up to TextBytesMax.
func Clip(s string) string {
	return strings.Clone(strings.ToValidUTF8(s[:min(len(s), TextBytesMax)], ""))
}

// ID names a connection of a node or a gateway.
func ID(host string, number uint64) string { return host + ":" + strconv.FormatUint(number, 10) }

// SplitID is the inverse of ID.
func SplitID(id string) (host string, number uint64, err error) {
	host, digits, _ := strings.CutLast(id, ":")
	if number, err = strconv.ParseUint(digits, 10, 64); host == "" || err != nil || id != ID(host, number) {
		return "", 0, api.Errorf(api.KindBadRequest, "%q is not the id of a connection, such as node-1:42: see `kvorum clients`", Clip(id))
	}
	return host, number, nil
}

// Exceeded returns the error for a user who is over a limit. unit follows the limit in the message.
func Exceeded(user string, limit int64, unit string, retryAfter time.Duration) *api.Error {
	e := api.Errorf(api.KindOverloaded, "the user %q is limited to %d %s: try again later, or have the limit raised with `kvorum user limit`", user, limit, unit)
	e.RetryAfter = retryAfter
	return e
}

// Check validates a request about clients.
func Check(ask proto.Message) (err error) {
	switch ask := ask.(type) {
	case *kvpb.ClientsRequest:
		if ask.Limit < 0 || ask.Limit > RowsMax {
			return api.Errorf(api.KindBadRequest, "limit %d is out of range: must be 0 to %d", ask.Limit, RowsMax)
		}
	case *kvpb.DisconnectRequest:
		_, _, err = SplitID(ask.Id)
	case *kvpb.GatewayRequest:
		return checkReport(ask)
	}
	return err
}

func checkReport(r *kvpb.GatewayRequest) error {
	if max(len(r.Users), len(r.Connections), len(r.Throttled), len(r.Closed), len(r.Unknown)) > GatewayRowsMax {
		return api.Errorf(api.KindTooLarge, "a list in the report has more than %d elements", GatewayRowsMax)
	}
	if !strings.HasSuffix(r.Id, GatewaySuffix) {
		return api.Errorf(api.KindBadRequest, "the id of a gateway must end with %s", GatewaySuffix)
	}
	longest := max(len(r.Id), len(r.Inbox))
	for _, u := range r.Users {
		longest = max(longest, len(u.Name))
	}
	for _, c := range r.Connections {
		if host, _, _ := SplitID(c.Id); host != r.Id {
			return api.Errorf(api.KindBadRequest, "the id of a connection must be that of its gateway, a colon and a number")
		}
		longest = max(longest, len(c.User), len(c.Kind), len(c.Address), len(c.Name), len(c.Transport), len(c.Refusal))
	}
	if longest > TextBytesMax {
		return api.Errorf(api.KindTooLarge, "a text in the report has more than %d bytes", TextBytesMax)
	}
	return nil
}
