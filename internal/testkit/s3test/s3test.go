// Package s3test runs an S3 server for tests: gofakes3, with injected faults.
//
// It implements paging, multipart uploads and conditional writes. It checks no signatures, and
// accepts more than the providers do, unless one of Rules is enforced.
package s3test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

// Bucket exists in every server.
const Bucket = "backups"

// SecretKey is in the credentials of Env.
const SecretKey = "secret-key-of-the-test"

// Fault handles a request in place of the server, which it may call as next.
type Fault func(w http.ResponseWriter, r *http.Request, next http.Handler)

// Server is a running server.
type Server struct {
	Backend *Backend

	http  *httptest.Server
	fault atomic.Pointer[Fault]
}

// Start serves from memory, on the loopback interface, until the test ends.
func Start(t testing.TB) *Server {
	s, err := Serve("")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// Use is Start, and points the clients of this process at the server.
func Use(t testing.TB) *Server {
	s := Start(t)
	for _, variable := range s.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	// If a client chooses another host by mistake, its request still stays on this machine. Go reads
	// these variables once, and uses no proxy for loopback addresses.
	t.Setenv("HTTP_PROXY", s.http.URL)
	t.Setenv("HTTPS_PROXY", s.http.URL)
	t.Setenv("NO_PROXY", "localhost")
	return s
}

// Serve starts a server whose objects are files in a directory, or in memory if that is empty.
func Serve(directory string) (*Server, error) {
	backend, err := startBackend(directory)
	if err != nil {
		return nil, err
	}
	s, next := &Server{Backend: backend}, backend.proxy()
	s.http = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fault := s.fault.Load(); fault != nil && *fault != nil {
			(*fault)(w, r, next)
		} else {
			next.ServeHTTP(w, r)
		}
	}))
	return s, nil
}

// Close stops the server.
func (s *Server) Close() {
	s.http.CloseClientConnections()
	s.http.Close()
	s.Backend.stop()
}

// Env returns the variables, as NAME=VALUE, with which a client uses this server and nothing
// else: no files of the user, and no metadata service.
func (s *Server) Env() []string {
	return []string{
		"AWS_ENDPOINT_URL=" + s.http.URL, "AWS_ENDPOINT_URL_S3=" + s.http.URL, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=",
		"AWS_ENDPOINT_URL_STS=" + s.http.URL, "AWS_DEFAULT_PROFILE=", "AWS_ROLE_ARN=", "AWS_DEFAULTS_MODE=",
		"AWS_S3_ADDRESSING_STYLE=", "AWS_S3_SERVER_SIDE_ENCRYPTION=", "AWS_S3_SSE_KMS_KEY_ID=",
		"AWS_REGION=us-east-1", "AWS_CA_BUNDLE=",
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=" + SecretKey, "AWS_SESSION_TOKEN=",
		"AWS_ACCESS_KEY=", "AWS_SECRET_KEY=",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull, "AWS_PROFILE=",
		"AWS_WEB_IDENTITY_TOKEN_FILE=", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=", "AWS_CONTAINER_CREDENTIALS_FULL_URI=",
		"AWS_EC2_METADATA_DISABLED=true",
	}
}

// Inject applies a fault to all later requests; nil ends it.
func (s *Server) Inject(f Fault) { s.fault.Store(&f) }

// Refuse answers with an error of S3.
func Refuse(status int, code string) Fault {
	return func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>injected</Message></Error>", code)
	}
}

// LoseResponse carries out a request, and closes the connection instead of answering.
func LoseResponse(_ http.ResponseWriter, r *http.Request, next http.Handler) {
	next.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

// CutReply carries out a request, and sends only the first n bytes of the reply's body. An object keeps
// its Content-Length. An XML document has none, so its end looks regular.
func CutReply(n int) Fault {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		whole := httptest.NewRecorder()
		next.ServeHTTP(whole, r)
		maps.Copy(w.Header(), whole.Header())
		if whole.Code == http.StatusOK && (r.Method == http.MethodPost || keyOf(r) == "") {
			w.Header().Del("Content-Length")
		}
		w.WriteHeader(whole.Code)
		_, _ = w.Write(whole.Body.Next(n))
	}
}

// Pretend answers with the status 200 and a body, and does not carry out the request.
func Pretend(body string) Fault {
	return func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, body)
	}
}

// When limits a fault to the requests that match.
func When(match func(*http.Request) bool, f Fault) Fault {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if match(r) {
			f(w, r, next)
		} else {
			next.ServeHTTP(w, r)
		}
	}
}
