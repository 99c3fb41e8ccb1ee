package conformance

import (
	"bufio"
	"encoding/json"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// goDriverVariable makes the test program act as the driver of the Go client.
const goDriverVariable = "KVORUM_TEST_GO_DRIVER"

func TestMain(m *testing.M) {
	if os.Getenv(goDriverVariable) != "" {
		runGoDriver()
		return
	}
	if os.Getenv(goContenderVariable) != "" {
		log.Fatal(runGoContender(os.Args[1], os.Args[2], must.OrPanic(time.ParseDuration(os.Args[3]))))
	}
	harness.Main(m)
}

// command is a line of a driver's input. Durations are seconds.
type command struct {
	ID            int      `json:"id"`
	Op            string   `json:"op"`
	Servers       string   `json:"servers,omitempty"`
	SubjectPrefix string   `json:"subject_prefix,omitempty"`
	Creds         string   `json:"creds,omitempty"`
	Key           []byte   `json:"key,omitempty"`
	Keys          [][]byte `json:"keys,omitempty"`
	Value         []byte   `json:"value,omitempty"`
	Note          string   `json:"note,omitempty"`
	IfRevision    *int64   `json:"if_revision,omitempty"`
	Revision      int64    `json:"revision"`
	TTL           float64  `json:"ttl,omitempty"`
	Timeout       float64  `json:"timeout,omitempty"`
	Target        int      `json:"target,omitempty"`
	Path          string   `json:"path,omitempty"`
	Secrets       string   `json:"secrets,omitempty"`
	TokenFile     string   `json:"token_file,omitempty"`
	Try           bool     `json:"try,omitempty"`
	AllowOffline  bool     `json:"allow_offline,omitempty"`

	DefaultTimeout bool `json:"-"` // connect without a timeout
}

// reply is a line of a driver's output.
type reply struct {
	ID           int     `json:"id"`
	Done         bool    `json:"done"`
	Error        string  `json:"error"`
	Message      string  `json:"message"`
	MaybeApplied bool    `json:"maybe_applied"`
	Revision     int64   `json:"revision"`
	Succeeded    bool    `json:"succeeded"`
	Entries      []entry `json:"entries"`
	Fence        int64   `json:"fence"`
	From         int64   `json:"from"`
	Until        int64   `json:"until"`

	// These describe a view, in the reply to snapshot.
	ClusterUID string  `json:"cluster_uid"`
	FromCache  bool    `json:"from_cache"`
	Age        float64 `json:"age"`
	Delay      string  `json:"delay"` // the view's error
}

// entry is a key or an event.
type entry struct {
	Key            []byte `json:"key"`
	Value          []byte `json:"value"`
	CreateRevision int64  `json:"create_revision"`
	ModRevision    int64  `json:"mod_revision"`
	Version        int64  `json:"version"`
	Note           string `json:"note"`
	Deleted        bool   `json:"deleted"`
}

func (e entry) proto() *kvpb.KeyValue {
	return &kvpb.KeyValue{Key: e.Key, Value: e.Value, CreateRevision: e.CreateRevision, ModRevision: e.ModRevision, Version: e.Version}
}

// now returns nanoseconds of the clock that the drivers use.
func now() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic(err)
	}
	return ts.Nano()
}

// library is a client API with its driver.
type library struct {
	name     string
	argv     []string
	env      []string
	missing  string   // why it cannot be tested here
	threaded bool     // it renews leases while the application is blocked, and supports fork
	example  *example // nil for a package
}

// libraries returns all libraries, including those that are not installed.
func libraries() []library {
	return append([]library{
		{name: "go", argv: []string{must.OrPanic(os.Executable())}, env: []string{goDriverVariable + "=1"}},
		pythonLibrary("python", "blocking.py"),
		pythonLibrary("python-asyncio", "aio.py"),
		typeScriptLibrary(),
	}, exampleLibraries()...)
}

func typeScriptLibrary() library {
	project := os.Getenv("KVORUM_TEST_NPM_PROJECT")
	l := library{name: "typescript", argv: []string{"node", filepath.Join("drivers", "node.mjs")}}
	if project == "" {
		l.missing = "the TypeScript package is not installed: see tests/conformance/doc.go"
	}
	return l
}

func pythonLibrary(name, script string) library {
	python := os.Getenv("KVORUM_TEST_PYTHON")
	l := library{name: name, argv: []string{python, "-B", filepath.Join("drivers", script)}, threaded: true}
	if python == "" {
		l.missing = "the Python package is not installed: see tests/conformance/doc.go"
	}
	return l
}

func (l library) require(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	if l.missing != "" {
		t.Skip("SKIPPED: " + l.missing)
	}
}

// driver is a running driver. Its methods may be called from any goroutine.
type driver struct {
	name    string
	process *harness.Process

	writing sync.Mutex // It is not mu, because a write can block while the driver is paused.
	input   *json.Encoder

	mu    sync.Mutex
	calls []*call // by id, from 1
	ended bool
}

// call is a command that was sent. Its replies queue up without a limit, so that none blocks another.
type call struct {
	id      int
	mu      sync.Mutex
	replies []reply
	arrived chan struct{}
}

// startDriver starts a driver that is killed when the test ends. Its standard error is logged if the
// test has failed.
func startDriver(t *testing.T, l library) *driver {
	t.Helper()
	commands, input, err := os.Pipe()
	must.OK(t, err)
	defer commands.Close()
	t.Cleanup(func() { input.Close() })
	// The harness sends a process's output to its log, so the replies take a named pipe.
	fifo := filepath.Join(t.TempDir(), "replies")
	must.OK(t, unix.Mkfifo(fifo, 0o600))
	cmd := exec.Command("sh", append([]string{"-c", `exec "$@" >"$0"`, fifo}, l.argv...)...)
	cmd.Env = append(os.Environ(), l.env...)
	cmd.Stdin = commands
	d := &driver{name: l.name, process: harness.Background(t, cmd), input: json.NewEncoder(input)}
	output, err := os.Open(fifo)
	must.OK(t, err)
	go d.read(output)
	return d
}

func (d *driver) read(output *os.File) {
	defer output.Close()
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var r reply
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			panic(d.name + " wrote " + lines.Text())
		}
		d.mu.Lock()
		c := d.calls[r.ID-1]
		d.mu.Unlock()
		c.add(r)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ended = true
	for _, c := range d.calls {
		c.add(reply{Done: true, Error: "exited"})
	}
}

func (d *driver) send(cmd command) *call {
	d.mu.Lock()
	c := &call{id: len(d.calls) + 1, arrived: make(chan struct{}, 1)}
	d.calls = append(d.calls, c)
	cmd.ID = c.id
	ended := d.ended
	d.mu.Unlock()
	d.writing.Lock()
	defer d.writing.Unlock()
	if ended || d.input.Encode(cmd) != nil {
		c.add(reply{Done: true, Error: "exited"})
	}
	return c
}

// do sends a command and returns its first reply.
func (d *driver) do(cmd command) reply { return d.send(cmd).next() }

// stop releases a lock or a lease, and returns its next reply.
func (d *driver) stop(c *call) reply {
	d.send(command{Op: "stop", Target: c.id})
	return c.next()
}

func (c *call) add(r reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replies = append(c.replies, r)
	select {
	case c.arrived <- struct{}{}:
	default:
	}
}

// noReply is the error of a reply that did not come.
const noReply = "no reply"

func (c *call) next() reply { return c.nextWithin(waittest.Timeout) }

func (c *call) nextWithin(patience time.Duration) reply {
	timeout := time.After(patience)
	for {
		c.mu.Lock()
		if len(c.replies) > 0 {
			r := c.replies[0]
			c.replies = c.replies[1:]
			c.mu.Unlock()
			return r
		}
		c.mu.Unlock()
		select {
		case <-c.arrived:
		case <-timeout:
			return reply{Done: true, Error: noReply}
		}
	}
}

// temporary reports whether a busy machine or an injected fault explains the error.
func (r reply) temporary() bool {
	return slices.Contains([]string{"timeout", "unavailable", "no_leader", "overloaded"}, r.Error)
}
