package etcd

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"

	"github.com/kvorum/kvorum/services/etcd/internal/mux"
)

// mixedStreamsMax bounds the concurrent calls on an HTTP/2 connection that net/http serves.
const mixedStreamsMax = 1 << 16

type tlsStateKey struct{}

// newHTTPServer returns the server for the HTTP listener of a mux.Split. The Split has already terminated TLS, so net/http sees
// unencrypted connections. The server therefore restores each request's TLS state itself.
func newHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	var versions http.Protocols
	versions.SetHTTP1(true)
	versions.SetUnencryptedHTTP2(true)
	return &http.Server{
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, tlsStateKey{}, mux.TLSState(c))
		},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.TLS, _ = r.Context().Value(tlsStateKey{}).(*tls.ConnectionState)
			handler.ServeHTTP(w, r)
		}),
		Protocols: &versions,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: mixedStreamsMax, MaxReceiveBufferPerStream: streamWindowBytes, MaxReceiveBufferPerConnection: connWindowBytes,
		},
		ReadHeaderTimeout: mux.HelloTimeout,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}
