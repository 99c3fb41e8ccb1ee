package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// saveBackup saves a backup of a cluster with one node, and returns a function that replaces the node's data with it.
func saveBackup(t *testing.T, c *harness.Cluster) (restore func()) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "backup")
	commandLine{t, c}.ok("snapshot", "save", file)
	return func() {
		c.Nodes[0].Kill()
		c.Nodes[0].Restore(file)
		c.Nodes[0].Start()
	}
}

// The backup has the sessions' leases, but not the holder of the lock.
func TestSessionEndsWhenAnotherStoreAnswers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl := bounded(t), c.Client()
	newSession := func(ttl time.Duration) *client.Session {
		return must.In(t).Get(cl.NewSession(ctx, client.SessionTTL(ttl)))
	}
	uses := map[string]func(*client.Session) error{
		"lock": func(s *client.Session) error { return must.Err(client.NewMutex(s, "/lock").Lock(ctx)) },
		"slot": func(s *client.Session) error { return must.Err(client.NewSemaphore(s, "/slot", 1).Lock(ctx)) },
		"try": func(s *client.Session) error {
			_, _, err := client.NewMutex(s, "/try").TryLock(ctx)
			return err
		},
		"try a slot": func(s *client.Session) error {
			_, _, err := client.NewSemaphore(s, "/tryslot", 1).TryLock(ctx)
			return err
		},
	}
	sessions := map[string]*client.Session{}
	for name := range uses {
		sessions[name] = newSession(time.Hour)
	}
	renewed := newSession(time.Minute)
	saveBackup(t, c)()

	errs := map[string]error{}
	for name, use := range uses {
		errs[name] = use(sessions[name])
		errs[name+"'s session"] = sessions[name].Err()
	}
	waittest.Until(t, "the end of an idle session", func() bool { return renewed.Err() != nil })
	errs["renewal"] = renewed.Err()
	for name, err := range errs {
		if !errors.Is(err, client.ErrLeaseNotFound) || !strings.Contains(err.Error(), "restored") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSkippedRevisionsCannotBeRead(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, k := bounded(t), c.Client(), commandLine{t, c}
	k.ok("retain", "/app/", "--versions", "20")
	put := func(value string) int64 { return must.In(t).Get(cl.Put(ctx, "/app/host", []byte(value))).Revision }
	var kept, skipped []int64
	for i := range 2 {
		kept = append(kept, put(fmt.Sprint(i)))
		restore := saveBackup(t, c)
		lost := put("lost")
		restore()
		skipped = append(skipped, lost, must.In(t).Get(cl.Range(ctx, client.All())).Revision-1)
	}
	put("now")

	for _, revision := range skipped {
		at := fmt.Sprint(revision)
		for _, args := range [][]string{{"get", "/app/host", "--at", at}, {"revert", "--to", at, "/app/host"}, {"undo", at}} {
			if code, _, stderr := k.run(args...); code == 0 || !strings.Contains(stderr, "a restore went from") {
				t.Errorf("%q: exit code %d: %s", args, code, stderr)
			}
		}
		_, err := cl.Versions(ctx, client.Key("/app/host"), client.VersionsQuery{Before: api.Position{Revision: revision + 1}})
		must.Equal(t, api.KindOf(err), api.KindCompacted)
		_, err = cl.Versions(ctx, client.Key("/app/host"), client.VersionsQuery{After: revision})
		must.Equal(t, api.KindOf(err), api.KindCompacted)
	}
	for i, revision := range kept {
		must.Equal(t, string(must.In(t).Get(cl.GetAt(ctx, "/app/host", client.Moment{Revision: revision})).Value), fmt.Sprint(i))
	}
	must.Equal(t, len(must.In(t).Get(cl.Versions(ctx, client.Key("/app/host"), client.VersionsQuery{})).Events), 3)
	must.Equal(t, string(must.In(t).Get(cl.Get(ctx, "/app/host")).Value), "now")
}
