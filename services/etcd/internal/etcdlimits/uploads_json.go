package etcdlimits

import (
	"cmp"
	"io"
	"net/http"
	"strings"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// LimitJSONUploads makes large puts and transactions of the JSON API wait in their sockets until they get an upload slot from turns.
// Each of them then becomes a gRPC call, which needs a second upload slot. So turns must not be the same queue as that of a
// Uploads.
//
// HTTP/2 is exempt: in net/http, unread requests use up the flow control window of their whole connection.
func LimitJSONUploads(turns *fair.Uploads, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		write := strings.HasSuffix(r.URL.Path, "/kv/put") || strings.HasSuffix(r.URL.Path, "/kv/txn")
		if size := int(r.ContentLength); write && r.ProtoMajor == 1 && size > fair.LargeBytes {
			turn := turns.Begin(r.Context(), fair.Named(cmp.Or(r.Header.Get("Authorization"), r.RemoteAddr)), size)
			if turn == nil {
				w.WriteHeader(http.StatusRequestTimeout)
				return
			}
			defer turn.End()
			r.Body, w = &jsonBody{r.Body, turn, size}, jsonResponse{w, turn}
		}
		next.ServeHTTP(w, r)
	})
}

// jsonBody is a request body that tells its upload slot when the whole request has arrived.
type jsonBody struct {
	io.ReadCloser
	turn *fair.Upload
	size int
}

func (b *jsonBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.turn.Arrived(b.size)
	}
	return n, err
}

// jsonResponse releases the request's upload slot before it writes the response, because a write blocks for as long as the client
// does not read.
type jsonResponse struct {
	http.ResponseWriter
	turn *fair.Upload
}

func (r jsonResponse) Write(p []byte) (int, error) {
	r.turn.End()
	return r.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (r jsonResponse) Unwrap() http.ResponseWriter { return r.ResponseWriter }
