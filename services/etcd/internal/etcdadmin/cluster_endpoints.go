package etcdadmin

import (
	"cmp"
	"context"
	"net"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Clients discover endpoints from the members' client URLs, so these URLs must lead to gateways. A member is listed with the URLs
// of the gateway inside that node, or else with this gateway's URLs. A gateway that runs in its own process always lists its own
// URLs, because its clients may be unable to reach the nodes.

// list converts members to etcd's form, sorted by id. A member that was added but has not joined yet has no client URLs. A
// standby has none either, because not all clients skip learners.
func (s *ClusterServer) list(ctx context.Context, members []*kvpb.Member) (all []*pb.Member) {
	here := s.clientURLs(ctx)
	for _, m := range members {
		listed := &pb.Member{ID: m.Id, Name: m.Name, PeerURLs: []string{peerURL(m)}, IsLearner: m.Learner}
		if m.Name != "" && !m.Standby {
			listed.ClientURLs = here
			if own := s.Store.URLs(m.Name); s.Inside && len(own) > 0 {
				listed.ClientURLs = own
			}
		}
		all = append(all, listed)
	}
	slices.SortFunc(all, func(a, b *pb.Member) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// clientURLs returns the gateway's advertised URLs. If there are none, it returns the address that the client used to reach the
// gateway. It prefers the address that the request names to the connection's local address, because the client may use a
// forwarded port, or one name for several gateways.
func (s *ClusterServer) clientURLs(ctx context.Context) []string {
	if len(s.Advertise) > 0 {
		return s.Advertise
	}
	at := s.Address
	if p, ok := peer.FromContext(ctx); ok {
		if here, ok := p.LocalAddr.(*net.TCPAddr); ok {
			at = here.String()
		}
	}
	// x-forwarded-host is set for requests to the JSON API, which this process forwards to itself.
	for _, name := range [...]string{":authority", "x-forwarded-host"} {
		for _, called := range metadata.ValueFromIncomingContext(ctx, name) {
			if host, port, err := net.SplitHostPort(called); err == nil && host != "" && port != "" {
				at = called
			}
		}
	}
	if s.TLS {
		return []string{"https://" + at}
	}
	return []string{"http://" + at}
}
