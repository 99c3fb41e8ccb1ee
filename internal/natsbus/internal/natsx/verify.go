package natsx

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// testedVersion is the release of nats-server whose internals this package was reviewed for, and the one in go.mod.
const testedVersion = "2.15.4"

// verdict is the result of the checks of Verify, which run at startup.
type verdict struct {
	err      error    // a behavior that safety depends on is missing
	warnings []string // about the limits that do not work
	// noReads disables InterceptReads, and noTLSReads does so for connections with TLS.
	noReads, noTLSReads bool
}

// verified runs the checks of Verify once. It always checks Go's tls.Conn, and checks nats-server unless its release is
// testedVersion. Users' go.mod files select the release, so Kvorum may never have been tested with it.
var verified = sync.OnceValue(func() (v verdict) {
	if server.VERSION != testedVersion {
		v = verify(server.VERSION, privateFields, readFields)
	}
	if !canReplaceTLSSocket() {
		v.noTLSReads = true
		v.warnings = append(v.warnings, "with TLS, "+withoutReads+": the tls.Conn of "+runtime.Version()+" has changed")
	}
	return v
})

const withoutReads = "bursts of large writes can exhaust the memory, and bursts without reply subjects can be lost"

// Verify returns an error if the program was linked with a release of nats-server that it cannot use safely. If only some
// resource limits do not work, the program continues without them, and the warnings say so. The checks run once.
func Verify() (warnings []string, err error) { return verified().warnings, verified().err }

func verify(linked string, required, forReads []privateField) (v verdict) {
	built := fmt.Sprintf("this program was built with nats-server %s, but Kvorum was tested with %s", linked, testedVersion)
	p := &prober{password: rand.Text(), lostReads: checkFields(forReads)}
	err := checkFields(required)
	if err == nil { // otherwise the probe would panic
		err = p.run()
	}
	if err != nil {
		v.err = fmt.Errorf("%s, and does not work with this one: select v%s of github.com/nats-io/nats-server/v2 in go.mod, or upgrade Kvorum: %w",
			built, testedVersion, err)
	}
	if p.lostReads != nil {
		v.noReads = true
		p.lost = append(p.lost, withoutReads+": "+p.lostReads.Error())
	}
	for _, lost := range p.lost {
		v.warnings = append(v.warnings, built+", so "+lost)
	}
	return v
}

// canReplaceTLSSocket reports whether a tls.Conn reads from the socket that InterceptReads puts into it.
func canReplaceTLSSocket() bool {
	if f, _ := reflect.TypeFor[tls.Conn]().FieldByName("conn"); f.Type != reflect.TypeFor[net.Conn]() {
		return false
	}
	// Reading the closed end of a pipe gives io.ErrClosedPipe, and reading the other end io.EOF.
	closed, other := net.Pipe()
	_ = closed.Close() // it never fails
	secure := tls.Server(closed, &tls.Config{})
	*tlsSocketField(secure) = other
	return errors.Is(secure.Handshake(), io.EOF) && secure.NetConn() == other
}

// privateField is a private field of nats-server: the path of field names that leads to it from server.Server, and its expected
// type. A path passes through pointers, and through the elements of maps and slices.
type privateField struct {
	path string
	is   reflect.Type
}

func fieldOf[T any](path string) privateField { return privateField{path, reflect.TypeFor[T]()} }

// privateFields and readFields list all fields that this package reads or writes by reflection. The exception is client.flags,
// whose type is unexported too; the probe checks that field by using it.
var privateFields = []privateField{
	fieldOf[sync.RWMutex]("mu"),
	fieldOf[int64]("stats.inClientMsgs"),
	fieldOf[sync.RWMutex]("routes.mu"),
	fieldOf[net.Conn]("accRoutes.nc"),
	fieldOf[int32]("routes.mpay"),
	fieldOf[int32]("routes.msubs"),
	fieldOf[int32]("routes.mcl"),
	fieldOf[time.Duration]("routes.rtt"),
	fieldOf[[]byte]("routes.subs.subject"),
	fieldOf[*time.Timer]("routes.ping.tmr"),
	fieldOf[string]("routes.route.remoteName"),
	fieldOf[bool]("routes.route.didSolicit"),
	fieldOf[bool]("routes.route.retry"),
	fieldOf[string]("routes.ws.clientIP"),
	fieldOf[int]("routes.ping.out"),
	fieldOf[int64]("routes.stats.inMsgs"),
	fieldOf[int64]("routes.stats.outMsgs"),
	fieldOf[int64]("routes.out.mp"),
	fieldOf[int64]("routes.out.pb"),
	fieldOf[time.Duration]("routes.out.wdl"),
	fieldOf[net.Buffers]("routes.out.nb"),
	fieldOf[*sync.Cond]("routes.out.sg"),
	fieldOf[string]("routes.leaf.remoteAccName"),
	fieldOf[string]("routes.leaf.remoteServer"),
	fieldOf[*server.Account]("routes.acc"),
	fieldOf[[]byte]("routes.subs.queue"),
	fieldOf[sync.RWMutex]("routes.acc.mu"),
	fieldOf[*server.Sublist]("routes.acc.sl"),
	fieldOf[map[string]int64]("routes.acc.rm"),
	fieldOf[string]("routes.acc.sl.cache.psubs.client.route.remoteName"),
	fieldOf[string]("routes.acc.sl.cache.qsubs.client.route.remoteName"),
}

// readFields are needed only by InterceptReads and its callbacks.
var readFields = []privateField{
	fieldOf[[]byte]("routes.msgBuf"),
	fieldOf[[]byte]("routes.pa.reply"),
	fieldOf[[]byte]("routes.in.rts.sub.subject"),
	fieldOf[[]byte]("routes.pa.subject"),
	fieldOf[int64]("routes.subs.nm"),
}

func checkFields(fields []privateField) error {
	var all []error
	for _, f := range fields {
		if typeAt(f.path) != f.is {
			all = append(all, fmt.Errorf("there is no field Server.%s of type %v", f.path, f.is))
		}
	}
	return errors.Join(all...)
}

// typeAt returns the type at the end of a path, or nil.
func typeAt(path string) reflect.Type {
	t := reflect.TypeFor[server.Server]()
	for name := range strings.SplitSeq(path, ".") {
		for t.Kind() == reflect.Pointer || t.Kind() == reflect.Map || t.Kind() == reflect.Slice {
			t = t.Elem()
		}
		if t.Kind() != reflect.Struct {
			return nil
		}
		f, found := t.FieldByName(name)
		if !found {
			return nil
		}
		t = f.Type
	}
	return t
}
