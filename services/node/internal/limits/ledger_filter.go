package limits

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// A request can ask only for the connections that a step of securing the cluster would break: those without TLS, or those that
// could not log in. Each node filters its own connections before it truncates their list. The node that merges the samples filters
// again, because it also gets the gateways' connections, and all connections of a node of an earlier release.

// withoutTLS returns the connections that are not known to have TLS.
func withoutTLS(all []sampledConnection) []sampledConnection {
	return slices.DeleteFunc(slices.Clone(all), func(c sampledConnection) bool {
		return c.Transport == usage.TransportTLS || c.Kind == usage.KindConsumer
	})
}

// refused returns copies of this node's connections that could not log in if authentication were enabled, each with the reason.
func (m Members) refused(ctx context.Context, all []sampledConnection, root *kvpb.RootLogin) (refused []sampledConnection) {
	check := m.Preview(ctx, root)
	for _, c := range all {
		_, number, _ := usage.SplitID(c.Id) // this node has made the id
		if c.Kind == usage.KindConsumer {
			continue
		}
		credentials, open := m.Credentials(number)
		if !open {
			continue
		}
		err := check(credentials)
		if err == nil {
			continue
		}
		c.ConnectionUsage = proto.CloneOf(c.ConnectionUsage)
		c.User, c.Refusal = usage.Clip(credentials.User), usage.Clip(err.Error())
		if known, ok := errors.AsType[*api.Error](err); ok {
			c.Refusal = usage.Clip(known.Message)
		}
		if api.KindOf(err).Retryable() {
			c.Refusal = usage.NotChecked + "the node was busy, so try again"
		}
		refused = append(refused, c)
	}
	return refused
}

// filterClients applies the filters of a request to the connections of all samples.
func filterClients(all []sampledConnection, ask *kvpb.ClientsRequest) []sampledConnection {
	if ask.Plain {
		all = withoutTLS(all)
	}
	if ask.Refused == nil {
		return all
	}
	all = slices.DeleteFunc(all, func(c sampledConnection) bool { return c.Kind == usage.KindConsumer })
	for i, c := range all {
		if c.Refusal != "" {
			continue
		}
		all[i].ConnectionUsage = proto.CloneOf(c.ConnectionUsage)
		all[i].Refusal = usage.NotChecked + "its node runs an earlier release"
		if c.Kind == usage.KindEtcd {
			all[i].Refusal = usage.NotChecked + "etcd clients present their passwords only once authentication is enabled"
		}
	}
	return all
}
