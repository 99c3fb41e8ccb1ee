// Package drivers starts the systems that the benchmark compares, and sends them requests through
// their own clients. A System is a cluster of server processes on this machine, and a Session is a
// set of client connections to it. The package measures nothing.
//
// To add a system, implement both interfaces and add its name to Names and New.
package drivers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// System is one of the compared stores: three servers on this machine.
type System interface {
	Name() string
	// Start starts the servers with their data below dir and waits until all of
	// the system serves.
	Start(ctx context.Context, dir string) error
	// Ready waits until each of the three answers a linearizable read.
	Ready(ctx context.Context) error
	// Stop kills the servers.
	Stop()
	Servers() *procs.Group
	// Leader is the place among the servers of the one that leads.
	Leader(ctx context.Context) (int, error)
	// Open gives a session with so many connections.
	Open(ctx context.Context, connections int, to Place) (Session, error)
	// Has tells which kinds of work it can do.
	Has(Kind) bool
}

// Resizable is a system that starts with as many nodes as it is told; 0 are three.
type Resizable interface{ Resize(nodes int) }

// Place is where connections go.
type Place int

const (
	Everywhere Place = iota // all servers in turn
	AtLeader
	AtFollower
	// Movable is everywhere, for clients that are to live through a server's end.
	Movable
	// Following is movable, for clients that are to live through the end of all servers
	// that they were given.
	Following
	// AroundLeader is movable, but only every third client is connected to the leader: client i
	// begins at server i modulo 3.
	AroundLeader
)

// Of chooses among the addresses of a system's servers.
func (p Place) Of(ctx context.Context, s System, urls []string) ([]string, error) {
	if p != AtLeader && p != AtFollower {
		return urls, nil
	}
	i, err := s.Leader(ctx)
	if err != nil {
		return nil, err
	}
	if p == AtFollower {
		i = (i + 1) % len(urls)
	}
	return urls[i : i+1], nil
}

// Kind names a piece of work.
type Kind int

const (
	Put Kind = iota
	Get
	GetSerializable
	CompareAndPut
	Add // adds 1 to a counter, in the best way that the system has
	RangeOf100
	KeysOf3000 // a listing without values
	ListValues // lists all keys below Prefix with their values, and expects ListedKeys
	ListKeys   // is like ListValues, without the values
	TxnOf4
	LeaseGrant
	Watching
	Leasing
	FanOut       // has fan-outs besides the nodes
	Outliving    // clients that live through a server's end
	Replacing    // is Renewable
	AsKubernetes // through etcd's API
	WithUsers    // is Secured
	Saving       // is Commanded
	Exporting    // can export its data to etcd
	Importing    // has backups that Kvorum can import
	Resizing     // is Resizable
	WithLeaves   // accepts leaf nodes, and is driven by Kvorum's Go client
)

// Session is a set of connections. A client uses the connection that its number
// says.
type Session interface {
	// Do does one operation and fails if the answer is not what it must be.
	Do(ctx context.Context, k Kind, client int, key string, value []byte) error
	// PutAll writes up to 100 keys, in one transaction where there is such.
	PutAll(ctx context.Context, client int, keys []string, value []byte) error
	// Watch has a watch of one key on the connection of a client, and returns
	// when it is in place. Each event is given on a goroutine of the watch.
	Watch(ctx context.Context, client int, key string, event func(revision int64, value []byte)) error
	// Leases grants LeasesPerClient to each of so many clients; Keep renews all
	// of a client's.
	Leases(ctx context.Context, clients int) error
	Keep(ctx context.Context, client int) error
	Close()
}

const (
	// Prefix begins the keys that the load uses; prefixEnd is behind them.
	Prefix    = "/bench/"
	prefixEnd = "/bench0"
	// compactionKey is written for a revision to compact to.
	compactionKey = "/compacted"
	// ListedKeys is the number of keys that ListValues and ListKeys expect.
	ListedKeys = 3000
	// kubernetesPageKeys is the limit with which Kubernetes' API server lists a resource to fill its cache.
	kubernetesPageKeys = 10_000
	// ClientsMax bounds the clients of one loop.
	ClientsMax      = 20_000
	LeasesPerClient = 100
	LeaseTTLSeconds = 3600
)

var ErrUnsupported = errors.New("this system has no such operation")

// Names are all systems, in the order of the tables.
var Names = []string{"kvorum", Zoned, "stock", "gateway", "gateway-inside", "nats-kv", "etcd", "js-always", "js-default"}

func New(name, bin string) (System, error) {
	switch name {
	case "kvorum":
		return &Kvorum{Bin: bin, FanOuts: 2}, nil
	case Zoned:
		return &zoned{Kvorum{Bin: bin, FanOuts: 3, fanOutPerZone: true}}, nil
	case "stock":
		return &stock{Kvorum{Bin: bin, FanOuts: 2, inside: true, Flags: []string{"--nats-kv"}}}, nil
	case "gateway":
		return &gateway{Bin: bin}, nil
	case "gateway-inside":
		return &gateway{Bin: bin, inside: true}, nil
	case "nats-kv":
		return &NATSKV{Kvorum{Bin: bin, Flags: []string{"--nats-kv"}}}, nil
	case "etcd":
		return &Etcd{Bin: bin}, nil
	case "js-always", "js-default":
		return &jetstream{bin: bin, synced: name == "js-always"}, nil
	}
	return nil, fmt.Errorf("unknown system %q: there are %s", name, strings.Join(Names, ", "))
}

// DontRandomize has a NATS connection begin with the first server.
var DontRandomize = nats.DontRandomize()

// Rotate is the list beginning at place i, wrapped around.
func Rotate[T any](list []T, i int) []T {
	i %= len(list)
	return slices.Concat(list[i:], list[:i])
}
