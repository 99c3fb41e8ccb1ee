package s3test

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// Backend is the process that stores the objects. Its methods bypass injected faults and rules.
//
// It is a process, and not a library, so that the product's go.mod does not require gofakes3.
type Backend struct {
	address   string
	process   *exec.Cmd
	input     io.Closer // the process exits when this is closed
	transport *http.Transport
}

// program builds tests/external/s3server, unless Go's build cache has it, and returns its path.
var program = sync.OnceValues(func() (string, error) {
	root, err := goCommand("list", "-m", "-f", "{{.Dir}}", "github.com/kvorum/kvorum")
	if err != nil {
		return "", err
	}
	lock, err := lockBuildCache()
	if err != nil {
		return "", err
	}
	defer lock.Close()
	return goCommand("-C", filepath.Join(root, "tests", "external"), "tool", "-n", "s3server")
})

// lockBuildCache makes the tests of other packages wait until the file is closed. Concurrent builds
// would write the same cached program, which cannot start while one of them has it open.
func lockBuildCache() (*os.File, error) {
	cache, err := goCommand("env", "GOCACHE")
	if err != nil {
		return nil, err
	}
	lock, err := os.Open(cache)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		lock.Close()
		return nil, fmt.Errorf("locking %s: %w", cache, err)
	}
	return lock, nil
}

// Build compiles the server ahead of its first start, for a caller that will then have no network
// to download its modules.
func Build() error {
	_, err := program()
	return err
}

func goCommand(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	// With the settings of "make build", the program shares its compiled packages.
	cmd.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0", "GOFLAGS=-trimpath")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("building the S3 server: %s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func startBackend(directory string) (*Backend, error) {
	path, err := program()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(path, Bucket)
	if directory != "" {
		cmd.Args = append(cmd.Args, directory)
	}
	cmd.Stderr = os.Stderr
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	b := &Backend{process: cmd, input: input, transport: &http.Transport{DisableCompression: true}}
	line, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		b.stop()
		return nil, fmt.Errorf("the S3 server did not print its address: %w", err)
	}
	b.address = strings.TrimSpace(line)
	return b, nil
}

func (b *Backend) stop() {
	b.transport.CloseIdleConnections()
	b.input.Close()
	_ = b.process.Wait() // it has printed its own errors
}

// proxy passes every request to the backend, whatever host the request names.
func (b *Backend) proxy() http.Handler {
	return &httputil.ReverseProxy{
		Transport: b.transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", b.address
			r.Out.Header.Del("Expect") // the server in front has answered it
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
}

// Put stores an object.
func (b *Backend) Put(key string, content []byte) error {
	_, err := b.request(http.MethodPut, key, nil, content)
	return err
}

// Get returns the content of an object.
func (b *Backend) Get(key string) ([]byte, error) { return b.request(http.MethodGet, key, nil, nil) }

// Delete removes an object.
func (b *Backend) Delete(key string) error {
	_, err := b.request(http.MethodDelete, key, nil, nil)
	return err
}

// Keys returns the first 1,000 keys that have a prefix.
func (b *Backend) Keys(prefix string) ([]string, error) {
	body, err := b.request(http.MethodGet, "", url.Values{"list-type": {"2"}, "prefix": {prefix}}, nil)
	if err != nil {
		return nil, err
	}
	var listing struct {
		Keys []string `xml:"Contents>Key"`
	}
	err = xml.Unmarshal(body, &listing)
	return listing.Keys, err
}

func (b *Backend) request(method, key string, query url.Values, content []byte) ([]byte, error) {
	target := url.URL{Scheme: "http", Host: b.address, Path: "/" + Bucket + "/" + key, RawQuery: query.Encode()}
	request, err := http.NewRequest(method, target.String(), bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	response, err := b.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s %s: %s", method, target.Path, response.Status)
	}
	return io.ReadAll(response.Body)
}
