package etcd

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	rpcgw "go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"go.etcd.io/etcd/api/v3/version"
	electiongw "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb/gw"
	lockgw "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdadmin"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// newHandler answers what is not gRPC. The JSON form of the API goes through
// conn, to the gateway itself.
func newHandler(st *upstream.Store, m *metrics, conn *grpc.ClientConn) (http.Handler, error) {
	forms, err := jsonAPI(conn)
	if err != nil {
		return nil, err
	}
	forms = refuseWebPages(forms)
	mux := http.NewServeMux()
	mux.Handle("/v3/", forms)
	mux.Handle("/v3beta/", http.StripPrefix("/v3beta", below("/v3", forms))) // its first name, which etcd still takes
	mux.Handle("/metrics", m.monitor.MetricsWithoutNames())
	mux.Handle("/version", get(serveVersion))
	handleHealth(mux, st)
	return http.MaxBytesHandler(mux, 2*int64(st.ReceiveBytes())), nil // JSON has keys and values in base64
}

// refuseWebPages refuses every request with an Origin, which browsers add to each POST. The port serves no pages, so all origins
// are foreign. Comparing Origin with Host would admit a page whose own name resolves to this address (DNS rebinding).
func refuseWebPages(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.Header.Values("Origin")) > 0 {
			http.Error(w, "web pages may not use this API: send the request without an Origin header", http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// below puts a prefix before the path of each request.
func below(prefix string, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = prefix + r.URL.Path
		h.ServeHTTP(w, r)
	})
}

// jsonAPI is etcd's API with JSON messages, as its own generated code has it.
func jsonAPI(conn *grpc.ClientConn) (http.Handler, error) {
	mux := runtime.NewServeMux(runtime.WithMarshalerOption(runtime.MIMEWildcard, &runtime.HTTPBodyMarshaler{Marshaler: &runtime.JSONPb{
		MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
		UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}}), runtime.WithMetadata(jsonSender), runtime.WithMetadata(markStranger), runtime.WithIncomingHeaderMatcher(func(name string) (string, bool) {
		if strings.EqualFold(name, api.HeaderTrace) {
			return api.HeaderTrace, true
		}
		return runtime.DefaultHeaderMatcher(name)
	}))
	for _, register := range []func(context.Context, *runtime.ServeMux, *grpc.ClientConn) error{
		rpcgw.RegisterKVHandler, rpcgw.RegisterWatchHandler, rpcgw.RegisterLeaseHandler,
		rpcgw.RegisterClusterHandler, rpcgw.RegisterMaintenanceHandler, rpcgw.RegisterAuthHandler,
		lockgw.RegisterLockHandler, electiongw.RegisterElectionHandler,
	} {
		if err := register(context.Background(), mux, conn); err != nil {
			return nil, err
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 && r.URL.Path == "/v3/watch" {
			// With the first response, net/http would discard the requests that are still unread, and
			// their watches would silently be missing. The connection cannot be reused with a read pending.
			_ = http.NewResponseController(w).EnableFullDuplex() // the server's own writer supports it
			w.Header().Set("Connection", "close")
		}
		r.Body = convert.LimitJSON(r.Body)
		mux.ServeHTTP(w, r)
	}), nil
}

func serveVersion(w http.ResponseWriter, _ *http.Request) {
	answer, err := json.Marshal(version.Versions{Server: version.Version, Cluster: etcdadmin.ClusterVersion.String(), Storage: etcdadmin.ClusterVersion.String()})
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(answer) // the client went away
}

// get refuses other methods.
func get(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.Header().Set("Allow", http.MethodGet)
			http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
			return
		}
		h(w, r)
	}
}
