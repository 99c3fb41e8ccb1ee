package processcmd

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// reportInterval is the time between two checks that the store still has a report.
const reportInterval = 2 * time.Second

func reportFlag(fs *pflag.FlagSet, key *string) {
	fs.StringVar(key, "report", "", "keep a report for kvorum rollout in `KEY`; a final / appends the host name")
}

// reporter implements --report: it keeps a server's report in the store, on a lease. It writes in the background, so a cluster that
// is slow or refuses the report delays nothing. The methods of a nil reporter do nothing.
type reporter struct {
	key, conflict registration // owned by run
	logf          func(format string, args ...any)
	changed       chan struct{}
	stop          context.CancelFunc
	running       sync.WaitGroup

	mu     sync.Mutex
	client *client.Client // nil before the first connection
	report report
	leave  bool // close leaves the report in the store until its lease expires
}

// startReporter checks the value of --report, and returns nil if that is empty. The first report says that the server runs no keys
// yet, so that a rollout waits for it.
func startReporter(ctx context.Context, s *subcommand.Session, key string, prefixes, keys []string) (*reporter, error) {
	if key == "" {
		return nil, nil
	}
	if strings.HasSuffix(key, "/") {
		host, err := os.Hostname()
		if err != nil {
			return nil, fmt.Errorf("--report: %w", err)
		}
		key += host
	}
	r := &reporter{logf: s.Logf, changed: make(chan struct{}, 1), report: report{Prefixes: prefixes, Keys: keys}}
	r.key = registration{Key: key, TTL: client.DefaultSessionTTL}
	r.conflict = registration{Key: key + "/conflict-" + rand.Text()[:8], TTL: client.DefaultSessionTTL}
	switch {
	case len(r.conflict.Key) > api.MaxKeyBytes:
		return nil, subcommand.Usagef("--report: the key has more than %d bytes", api.MaxKeyBytes-(len(r.conflict.Key)-len(key)))
	case r.report.follows(key):
		return nil, subcommand.Usagef("--report %s is among the keys that are followed, so each report would be a change: use another prefix, such as /rollout/", subcommand.KeyText(key))
	case slices.ContainsFunc(slices.Concat(prefixes, keys), func(name string) bool { return !utf8.ValidString(name) }):
		return nil, subcommand.Usagef("--report needs prefixes and keys that are valid UTF-8")
	case len(r.report.encode()) > reportBytesMax/2: // leaves room for the other fields
		return nil, subcommand.Usagef("--report: the names of the prefixes and keys take more than %s", subcommand.Size(reportBytesMax/2))
	}
	ctx, r.stop = context.WithCancel(ctx)
	r.running.Go(func() { r.run(ctx) })
	return r, nil
}

// use makes c the connection for the reports. The connection that it replaces may be closed.
func (r *reporter) use(c *client.Client) { r.update(func() { r.client = c }) }

// applying reports that the server begins to install keys, if a rollout needs to know that.
func (r *reporter) applying(keys keyset.Set) {
	r.update(func() {
		r.report.Applying = r.report.Failed == nil && r.report.Revision != 0 && (r.report.Applying || keys.Len() > int(r.report.Count))
	})
}

// applied reports that the server runs keys.
func (r *reporter) applied(keys keyset.Set) {
	r.update(func() { r.report.version, r.report.Failed, r.report.Applying = versionOf(keys), nil, false })
}

// failed reports that the server could not apply keys. exitCode is 0 if the step has none.
func (r *reporter) failed(keys keyset.Set, step string, exitCode int) {
	r.update(func() { r.report.Failed, r.report.Applying = &failure{versionOf(keys), step, exitCode}, false })
}

// failedFinally is like failed, for a process that exits now. Its report stays until the lease expires, so a rollout can read it.
func (r *reporter) failedFinally(keys keyset.Set, step string, exitCode int) {
	r.update(func() {
		r.report.version, r.report.Failed, r.report.Applying = version{}, &failure{versionOf(keys), step, exitCode}, false
		r.leave = true
	})
}

func (r *reporter) update(change func()) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	before, previous := r.report.encode(), r.client
	if change(); r.client == previous && bytes.Equal(r.report.encode(), before) {
		return
	}
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// close removes the report. The connection must still be open.
func (r *reporter) close(ctx context.Context) {
	if r == nil {
		return
	}
	r.stop()
	r.running.Wait()
	if r.leave {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releasePatience)
		defer cancel()
		_ = r.write(ctx) // if this fails, a rollout sees the server disappear
	} else {
		r.key.Release(ctx)
	}
	r.conflict.Release(ctx)
}

func (r *reporter) run(ctx context.Context) {
	for logged := ""; ; {
		select {
		case <-r.changed:
		case <-time.After(reportInterval):
		case <-ctx.Done():
			return
		}
		switch err := r.write(ctx); {
		case ctx.Err() != nil:
			return
		case err == nil && logged != "":
			logged = ""
			r.logf("reporting to %s again", subcommand.KeyText(r.key.Key))
		case err != nil && logged != "failing "+string(api.KindOf(err)):
			logged = "failing " + string(api.KindOf(err))
			r.logf("cannot report to %s, retrying: %v", subcommand.KeyText(r.key.Key), err)
		}
	}
}

// write makes the store have the newest report. If another client has taken the key, that report would stand for two servers, so
// write keeps a conflict key, which makes a rollout fail.
func (r *reporter) write(ctx context.Context) error {
	r.mu.Lock()
	c, current := r.client, r.report
	r.mu.Unlock()
	if c == nil {
		return nil
	}
	err := r.key.Ensure(ctx, c, current.encode())
	if errors.Is(err, errKeyTaken) {
		conflict := report{Prefixes: current.Prefixes, Keys: current.Keys, Conflict: r.key.Key}
		return errors.Join(errReportTaken, r.conflict.Ensure(ctx, c, conflict.encode()))
	}
	if err == nil {
		r.conflict.Release(ctx)
	}
	return err
}

var errReportTaken = errors.New("another client has overwritten the key: give each server a --report key of its own")
