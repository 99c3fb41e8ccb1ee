package etcd

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
)

// mixedStreamsMax bounds the concurrent calls on an HTTP/2 connection that net/http serves.
const mixedStreamsMax = 1 << 16

type tlsStateKey struct{}

// newHTTPServer serves the HTTP lane of a split. That has already terminated TLS, so net/http sees
// unencrypted connections, and each request gets its TLS state back here.
func newHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	var versions http.Protocols
	versions.SetHTTP1(true)
	versions.SetUnencryptedHTTP2(true)
	return &http.Server{
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if secure, ok := c.(*conn).Conn.(*tls.Conn); ok {
				return context.WithValue(ctx, tlsStateKey{}, new(secure.ConnectionState()))
			}
			return ctx
		},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.TLS, _ = r.Context().Value(tlsStateKey{}).(*tls.ConnectionState)
			handler.ServeHTTP(w, r)
		}),
		Protocols: &versions,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: mixedStreamsMax, MaxReceiveBufferPerStream: streamWindowBytes, MaxReceiveBufferPerConnection: connWindowBytes,
		},
		ReadHeaderTimeout: helloTimeout,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}
