package etcd

import (
	"context"
	"regexp"
	"time"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // some clients compress; upstream.ReceiveBytesMax bounds what comes out
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdlimits"
	"github.com/kvorum/kvorum/services/etcd/internal/mux"
)

// interceptor is what holds for every call, whatever its service: it is counted,
// its client speaks a version that can be read, and where it wants a leader there
// is one. It also finds out who calls.
type interceptor struct {
	leader     leadership
	logins     *etcdauth.Logins
	streams    streams
	metrics    *metrics
	clients    *etcdlimits.Registry
	admission  admission
	protection *protection
}

// options are the gRPC server's. How many streams a connection has is not
// limited, as in etcd: an API server of Kubernetes opens thousands.
func (i *interceptor) options() []grpc.ServerOption {
	window, readBuffer := int32(streamWindowBytes), readBufferBytes
	if resources.MemoryIsScarce() {
		window, readBuffer = smallWindowBytes, smallReadBufferBytes
	}
	return []grpc.ServerOption{
		grpc.Creds(mux.Credentials()), grpc.ForceServerCodecV2(convert.NewCodec()), grpc.MaxRecvMsgSize(i.leader.store.ReceiveBytes()), grpc.MaxSendMsgSize(sendBytesMax),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 2 * time.Hour, Timeout: 20 * time.Second}),
		grpc.ConnectionTimeout(mux.HelloTimeout),
		grpc.WaitForHandlers(true), // they use connections that are closed next
		grpc.NumStreamWorkers(streamWorkers),
		grpc.StaticStreamWindowSize(window), grpc.StaticConnWindowSize(connWindowBytes), grpc.ReadBufferSize(readBuffer),
		grpc.ChainUnaryInterceptor(i.unary, i.countUnary, i.leader.redirect), grpc.ChainStreamInterceptor(i.stream, i.countStream),
	}
}

func (i *interceptor) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
	c := i.metrics.methods[info.FullMethod].start(req)
	if _, err = i.admit(ctx, "unary"); err == nil {
		proposes := proposes(req)
		if proposes {
			i.metrics.pending.Inc()
		}
		call := newCall(traced(ctx))
		resp, err = i.logins.CallUnary(call, req, info, func(ctx context.Context, req any) (any, error) {
			if err := i.protection.admit(ctx, info.FullMethod); err != nil {
				return nil, err
			}
			return i.admission.serve(ctx, call, req, handler)
		})
		if proposes {
			i.metrics.proposed(err)
		}
	}
	c.end(err)
	return resp, err
}

func (i *interceptor) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	m := i.metrics.methods[info.FullMethod]
	c := m.start(nil)
	ctx := ss.Context()
	needsLeader, err := i.admit(ctx, "stream")
	var release func()
	if err == nil {
		ctx, release, err = i.logins.StreamContext(newCall(traced(ctx)))
	}
	if err == nil {
		defer release()
		err = i.protection.admit(ctx, info.FullMethod)
	}
	if err == nil {
		identify(ctx, fair.CallOf(ctx))
		err = i.streams.serve(ctx, srv, i.logins.Extending(ss), needsLeader, m, handler)
	}
	c.end(err)
	return err
}

// traced has the nodes get the caller's trace context.
func traced(ctx context.Context) context.Context {
	if v := metadata.ValueFromIncomingContext(ctx, api.HeaderTrace); len(v) == 1 && api.IsTrace(v[0]) {
		return client.Traced(ctx, v[0])
	}
	return ctx
}

// apiVersion is what a client of v3 says. Others would make a metric each.
var apiVersion = regexp.MustCompile(`^3\.[0-9]{1,2}$`)

// admit refuses what etcd refuses before it looks at a request, and tells whether
// the client wants nothing without a leader.
func (i *interceptor) admit(ctx context.Context, kind string) (needsLeader bool, err error) {
	version := "unknown"
	if v := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey); len(v) > 0 {
		if !utf8.ValidString(v[0]) {
			return false, rpctypes.ErrGRPCInvalidClientAPIVersion
		}
		if apiVersion.MatchString(v[0]) {
			version = v[0]
		}
	}
	i.metrics.clients.WithLabelValues(kind, version).Inc()
	v := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	needsLeader = len(v) > 0 && v[0] == rpctypes.MetadataHasLeader
	// For so long after the leader was first missed, calls that require one wait for the
	// election. Followers notice a dead leader at once, just when its clients reconnect,
	// while etcd's still report it. A refusal ends a client's watches, so streams wait longer.
	grace := i.leader.store.Timing.LeaderCheck()
	if kind == "stream" {
		grace *= leaderMissesMax
	}
	if needsLeader && !i.leader.await(ctx, grace) {
		return true, rpctypes.ErrGRPCNoLeader
	}
	return needsLeader, nil
}

// watchLeader ends the streams that want a leader when there was none for
// leaderMissesMax looks in a row: to connect anew costs clients more than to wait
// for an election. It asks nothing while no stream cares, except to see an outage end:
// the next one gets its own grace period.
func (i *interceptor) watchLeader(ctx context.Context) {
	misses := 0
	for range wait.Every(ctx, i.leader.store.Timing.LeaderCheck()) {
		if !i.streams.needLeader() && !i.leader.missing() || i.leader.present() {
			misses = 0
		} else if misses++; misses == leaderMissesMax {
			i.streams.end(rpctypes.ErrGRPCNoLeader, false)
			misses = 0
		}
	}
}
