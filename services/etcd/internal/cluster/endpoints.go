package cluster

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

// The client URLs of a member are those at which the node speaks etcd's API itself, else those
// of this gateway: clients that look for endpoints find gateways. A gateway in a process of its
// own names no nodes: its clients may have no way to them.

// list is the members as etcd has them: by id, and without client URLs where no node has
// taken its place. A standby has none either: not all clients skip learners.
func (s *Server) list(ctx context.Context, members []*kvpb.Member) (all []*pb.Member) {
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

// clientURLs are the advertised ones, else the address at which the client has
// reached the gateway, as the client calls it: between them there may be a port that
// is forwarded, or a name that stands for several gateways.
func (s *Server) clientURLs(ctx context.Context) []string {
	if len(s.Advertise) > 0 {
		return s.Advertise
	}
	at := s.Address
	if p, ok := peer.FromContext(ctx); ok {
		if here, ok := p.LocalAddr.(*net.TCPAddr); ok {
			at = here.String()
		}
	}
	// The second is that of the JSON form, whose calls come through this process.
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
