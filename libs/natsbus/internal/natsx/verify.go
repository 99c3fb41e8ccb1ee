package natsx

import (
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// testedVersions are the releases of nats-server whose internals this package was reviewed for. The first
// is that of go.mod. The others need a newer Go, and "make test-newest" tests the last.
var testedVersions = []string{"2.15.3", "2.15.4"}

// Verify returns an error if the program was linked with a release of nats-server that lacks something
// that this package relies on. Users' go.mod files select the release, so Kvorum's tests may never
// have seen it. The checks run once, and only for such a release.
var Verify = sync.OnceValue(func() error {
	if slices.Contains(testedVersions, server.VERSION) {
		return nil
	}
	return verify(server.VERSION, privateFields)
})

func verify(linked string, fields []privateField) error {
	err := checkFields(fields)
	if err == nil { // otherwise the probe would panic
		err = probe()
	}
	if err != nil {
		return fmt.Errorf("this program was built with nats-server %s, but Kvorum was tested with %s, and does not work with this one: "+
			"select v%s of github.com/nats-io/nats-server/v2 in go.mod, or upgrade Kvorum: %w",
			linked, strings.Join(testedVersions, " and "), testedVersions[len(testedVersions)-1], err)
	}
	return nil
}

// privateField is a path from the server's struct, and the type at its end. A path passes through
// pointers, and through the elements of maps and slices.
type privateField struct {
	path string
	is   reflect.Type
}

func fieldOf[T any](path string) privateField { return privateField{path, reflect.TypeFor[T]()} }

// privateFields lists all that this package reads or writes by reflection, except client.flags, whose
// type is unexported too. The probe uses that.
var privateFields = []privateField{
	fieldOf[sync.RWMutex]("mu"),
	fieldOf[int64]("stats.inClientMsgs"),
	fieldOf[sync.RWMutex]("routes.mu"),
	fieldOf[net.Conn]("accRoutes.nc"),
	fieldOf[int32]("routes.mpay"),
	fieldOf[int32]("routes.msubs"),
	fieldOf[int32]("routes.mcl"),
	fieldOf[[]byte]("routes.msgBuf"),
	fieldOf[[]byte]("routes.pa.reply"),
	fieldOf[time.Duration]("routes.rtt"),
	fieldOf[[]byte]("routes.subs.subject"),
	fieldOf[string]("routes.leaf.remoteCluster"),
	fieldOf[*time.Timer]("routes.ping.tmr"),
	fieldOf[string]("routes.route.remoteName"),
	fieldOf[bool]("routes.route.didSolicit"),
	fieldOf[bool]("routes.route.retry"),
	fieldOf[int]("routes.ping.out"),
	fieldOf[int64]("routes.stats.inMsgs"),
	fieldOf[int64]("routes.stats.outMsgs"),
	fieldOf[[]byte]("routes.in.rts.sub.subject"),
	fieldOf[[]byte]("routes.pa.subject"),
	fieldOf[int64]("routes.out.mp"),
	fieldOf[int64]("routes.out.pb"),
	fieldOf[time.Duration]("routes.out.wdl"),
	fieldOf[net.Buffers]("routes.out.nb"),
	fieldOf[*sync.Cond]("routes.out.sg"),
	fieldOf[string]("routes.leaf.remoteAccName"),
	fieldOf[string]("routes.leaf.remoteServer"),
	fieldOf[*server.Account]("routes.acc"),
	fieldOf[[]byte]("routes.subs.queue"),
	fieldOf[int64]("routes.subs.nm"),
	fieldOf[sync.RWMutex]("routes.acc.mu"),
	fieldOf[*server.Sublist]("routes.acc.sl"),
	fieldOf[map[string]int64]("routes.acc.rm"),
	fieldOf[string]("routes.acc.sl.cache.psubs.client.route.remoteName"),
	fieldOf[string]("routes.acc.sl.cache.qsubs.client.route.remoteName"),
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
