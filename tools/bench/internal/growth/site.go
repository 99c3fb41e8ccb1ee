package growth

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

const (
	value = "0123456789abcdef0123456789abcdef"
	// txnKeys is the number of keys that fill writes in one transaction, and that share a folder.
	txnKeys = 100
	// workers is the number of concurrent requests that fill a store.
	workers = 64
)

// site is the servers of Kvorum or of a peer, with connections to the APIs that they have.
type site struct {
	options
	n       int
	servers *procs.Group
	files   string // the working directory of commands

	natsURL, etcdURL, consoleURL, jetStreamURL string
	nats                                       *nats.Conn
	etcd                                       *clientv3.Client
	client                                     *client.Client

	repetition int    // counts the repetitions of all rows
	previous   string // the output of the last step that was not measured
	etcdToken  string // while authentication is enabled
}

// keyName is the name of key i below a prefix.
func keyName(i int) string { return fmt.Sprintf("f%04d/k%06d", i/txnKeys, i) }

// expand replaces the placeholders of a step.
func (s *site) expand(ctx context.Context, step string) (string, error) {
	var revision int64
	if strings.Contains(step, "{rev") {
		r, err := s.etcd.Get(ctx, "/one")
		if err != nil {
			return "", err
		}
		revision = r.Header.Revision
	}
	unique := 1_000_000 + s.repetition // above the ids of the stored leases
	return strings.NewReplacer(
		"{n}", strconv.Itoa(s.n), "{n/10}", strconv.Itoa(s.n/10), "{n/12}", strconv.Itoa(s.n/12), "{n/100}", strconv.Itoa(s.n/100), "{n/1000}", strconv.Itoa(s.n/1000),
		"{key}", keyName(500), "{last}", keyName(s.n-1), "{last/10}", keyName(s.n/10-1),
		"{i}", strconv.Itoa(unique), "{i:x}", fmt.Sprintf("%x", unique), "{i:016x}", fmt.Sprintf("%016x", unique),
		"{rev}", fmt.Sprint(revision), "{rev-1}", fmt.Sprint(revision-1),
		"{previous}", s.previous, "{jetstream}", s.jetStreamURL,
	).Replace(step), nil
}

// run runs an expanded step, whose first word is its kind. The output is formatted only later, so that this is not measured.
func (s *site) run(ctx context.Context, step string) (output any, err error) {
	kind, first, rest := split(step)
	switch kind {
	case "native": // OPERATION REQUEST
		return s.nativeRequest(ctx, first, rest)
	case "etcd": // SERVICE.METHOD REQUEST
		return s.etcdRequest(ctx, first, rest)
	case "nats": // SUBJECT BODY
		return s.natsRequest(ctx, first, rest)
	case "nats.go": // CALL BUCKET
		return s.keyValueCall(ctx, first, rest)
	case "go": // CALL PREFIX
		return s.goCall(ctx, first, rest)
	case "GET", "POST": // PATH SUBMISSION...
		return s.visit(ctx, first, strings.Fields(rest))
	case "connect":
		return s.connect()
	case "fill": // PREFIX COUNT
		return "", s.fill(ctx, first, count(rest))
	case "bucket": // NAME COUNT
		return "", s.fillBucket(ctx, first, count(rest))
	case "times": // COUNT STEP, in which {j} counts from 1
		return "", concurrently(count(first), func(j int) error {
			_, err := s.run(ctx, strings.NewReplacer("{j}", strconv.Itoa(j+1), "{j:x}", fmt.Sprintf("%x", j+1)).Replace(rest))
			return err
		})
	}
	return s.runProgram(ctx, step)
}

func split(step string) (kind, first, rest string) {
	kind, rest, _ = strings.Cut(step, " ")
	first, rest, _ = strings.Cut(rest, " ")
	return kind, first, rest
}

// count parses a number of the tables. A mistake there gives an empty store, which the rows' checks find.
func count(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// runAll expands and runs steps that are not measured.
func (s *site) runAll(ctx context.Context, all steps) error {
	for _, step := range all {
		step, err := s.expand(ctx, step)
		if err != nil {
			return err
		}
		output, err := s.run(ctx, step)
		if err != nil {
			return fmt.Errorf("%s: %w", step, err)
		}
		s.previous = textOf(output)
	}
	return nil
}

// textOf formats an output with single spaces.
func textOf(output any) string { return strings.Join(strings.Fields(fmt.Sprint(output)), " ") }

func concurrently(n int, do func(i int) error) error {
	return procs.InParallel(workers, func(i int) (err error) {
		for ; i < n && err == nil; i += workers {
			err = do(i)
		}
		return err
	})
}

// fill writes n keys below a prefix, in their order.
func (s *site) fill(ctx context.Context, prefix string, n int) error {
	for first := 0; first < n; first += txnKeys {
		var puts []clientv3.Op
		for i := first; i < min(first+txnKeys, n); i++ {
			puts = append(puts, clientv3.OpPut(prefix+keyName(i), value))
		}
		if _, err := s.etcd.Txn(ctx).Then(puts...).Commit(); err != nil {
			return err
		}
	}
	return nil
}
