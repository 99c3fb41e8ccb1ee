package conformance

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// textKeys checks that a key is used exactly as given, or refused if it fits on no subject.
func textKeys(s *scene) error {
	d, _ := s.connect()
	must.OK(s.t, must.Err(s.admin.DeleteRange(s.ctx, client.All())))
	for _, v := range vectors {
		if !utf8.ValidString(v.key) || strings.Contains(v.key, "\x00") {
			continue
		}
		key, value := []byte(v.key), []byte(v.value)
		put := d.do(command{Op: "put", Key: key, Value: value})
		if must.Err(subject.Encode(key)) != nil {
			if err := expect(fmt.Sprintf("the put of %q", key), put, "bad_key"); err != nil {
				return err
			}
			continue
		}
		stored, err := s.admin.Get(s.ctx, v.key)
		if err != nil || !bytes.Equal(stored.Value, value) || stored.ModRevision != put.Revision {
			return fmt.Errorf("the put of %q returns %+v, and stored %+v (%w)", key, put, stored, err)
		}
		if err := s.sameEntries("the get", d.do(command{Op: "get", Key: key}), ""); err != nil {
			return err
		}
		deleted := s.ok(d.do(command{Op: "delete", Key: key})).Succeeded
		if left := s.ok(d.do(command{Op: "get", Key: key})).Entries; !deleted || len(left) > 0 {
			return fmt.Errorf("the delete of %q returns %t, and leaves %v", key, deleted, left)
		}
	}
	// A lock's name and a fenced write travel in JSON.
	const text = "/\"\\\n é😀\",\"held\":true"
	lock, _ := s.open(d, command{Op: "lock", Key: []byte(text), TTL: longTTL})
	s.ok(d.do(command{Op: "fenced", Target: lock.id, Key: []byte(text), Value: []byte(text)}))
	stored := s.list(text)
	if len(stored) != 2 || stored[0].Key != text || string(stored[0].Value) != text {
		return fmt.Errorf("the lock and the fenced write of %q stored %+v", text, stored)
	}
	return expect("the release", d.stop(lock), "")
}

// refusals checks that permanent errors have their kinds, and are not retried until the timeout.
func refusals(s *scene) error {
	d, _ := s.connect()
	key, revision := []byte("/k"), s.put("/k", "")
	var failures []error
	for _, c := range []struct {
		kind string
		cmd  command
	}{
		{"bad_key", command{Op: "put"}},
		{"bad_key", command{Op: "put", Key: bytes.Repeat(key, 3000)}},
		{"too_large", command{Op: "put", Key: key, Value: make([]byte, 2<<20)}},
		{"too_large", command{Op: "put", Key: key, Value: make([]byte, 8<<20)}},
		{"bad_request", command{Op: "lock", Key: key, TTL: 0.001}},
		{"compare_failed", command{Op: "put", Key: key, IfRevision: new(int64)}},
		{"compare_failed", command{Op: "put", Key: key, IfRevision: new(revision - 1)}},
	} {
		r := d.do(c.cmd)
		failures = append(failures, expect(c.cmd.Op, r, c.kind))
		if r.MaybeApplied {
			failures = append(failures, fmt.Errorf("%s has an unknown outcome", c.kind))
		}
	}
	if s.put("/k", "") != revision+1 {
		failures = append(failures, errors.New("a refused request has changed the store"))
	}
	return errors.Join(failures...)
}

// conditionalPut loses the reply to a compare-and-swap. Its second attempt must not fail on the first one's write.
func conditionalPut(s *scene) error {
	d, p := s.connect()
	revision := s.put("/k", "")
	p.setDrop(isReply)
	put := d.send(command{Op: "put", Key: []byte("/k"), IfRevision: &revision})
	waittest.Until(s.t, "a second attempt", func() bool { return p.sent("kv.put.k") > 1 })
	p.setDrop(nil)
	if r := put.next(); r.Revision != revision+1 {
		return fmt.Errorf("the put after revision %d returns %+v", revision, r)
	}
	return nil
}

// lostPlace deletes the key of a waiter, which must queue again before it holds the lock.
func lostPlace(s *scene) error {
	d, _ := s.connect()
	first, _ := s.open(d, lockCommand(longTTL))
	second := d.send(lockCommand(longTTL))
	s.awaitKeys(queue, 2)
	deleted, err := s.admin.DeleteRange(s.ctx, client.Prefix(queue))
	must.OK(s.t, err)
	if r := second.next(); r.Fence <= deleted.Revision {
		return fmt.Errorf("the queue was deleted at revision %d, and the waiter gets %+v", deleted.Revision, r)
	}
	return errors.Join(expect("the former holder", first.next(), "lock_lost"), expect("the release", d.stop(second), ""))
}

// cutOffLock checks that a client without a network gives up its lock before the store does.
func cutOffLock(s *scene) error {
	d, p := s.connect()
	lock := s.openExpiring(d, lockCommand(shortTTL))
	p.setCut(true)
	next := s.succeed()
	p.setCut(false)
	end, err := s.judgeLoss(d, lock)
	return errors.Join(err, check.Locks(s.history(), []check.Hold{recordedHold(1, lockName, end), next}, 0))
}

// restoredLock restores a backup that has the holder's key and lease, so that only the store's UID tells the holder.
func restoredLock(s *scene) error {
	d, _ := s.connect()
	lock, _ := s.open(d, lockCommand(longTTL))
	backup := filepath.Join(s.t.TempDir(), "backup")
	harness.Run(s.t, "kvorum", "snapshot", "save", "--server", s.cluster.URLs[0], backup)
	s.cluster.Nodes[0].Restore(backup)
	s.cluster.Nodes[0].Start()
	return expect("the holder", lock.next(), "lock_lost")
}

// prefixes checks that a watch lists and follows exactly the keys below its prefix, or refuses the prefix.
func prefixes(s *scene) error {
	d, _ := s.connect()
	var failures []error
	for _, prefix := range []string{"", "/", "/w", strings.Repeat("/deep", 20) + "/", strings.Repeat("k", 5000) + "/"} {
		failures = append(failures, expect(fmt.Sprintf("the watch of %.20q", prefix), d.do(command{Op: "view", Key: []byte(prefix)}), "bad_key"))
	}
	for i := range 9 { // The list needs several pages.
		s.put(fmt.Sprint("/big/", i), strings.Repeat("x", 1<<20))
	}
	big, _ := s.open(d, command{Op: "view", Key: []byte("/big/")})
	if listed := d.do(command{Op: "snapshot", Target: big.id}); len(listed.Entries) != 9 {
		failures = append(failures, fmt.Errorf("the list has %d keys, want 9: %s", len(listed.Entries), listed.Message))
	}
	for _, prefix := range []string{"/w/", "w.é */", "/~/w//"} {
		watch, _ := s.open(d, command{Op: "watch", Key: []byte(prefix), Revision: s.put("/start", "")})
		s.put(strings.TrimSuffix(prefix, "/"), "outside")
		s.put(prefix+"\xe9", "\xff")
		failures = append(failures, s.sameEntries("the change", watch.next(), prefix))
	}
	return errors.Join(failures...)
}

const followed = watched + "a.b é"

// followedKey checks that a watch of one key finds each new state, also without events.
func followedKey(s *scene) error {
	d, p := s.connect()
	watch, first := s.open(d, command{Op: "follow", Key: []byte(followed)})
	failures := []error{s.sameEntries("the first state", first, followed)}
	s.put(followed, "\x00\xff")
	failures = append(failures, s.sameEntries("the put", watch.next(), followed))
	s.cluster.Fanouts[0].Kill()
	p.setCut(true)
	must.OK(s.t, must.Err(s.admin.Delete(s.ctx, followed)))
	p.setCut(false)
	return errors.Join(append(failures, s.sameEntries("the delete", watch.next(), followed))...)
}

// keyOfNewStore gives a followed key another value with the same mod revision.
func keyOfNewStore(s *scene) error {
	d, p := s.connect()
	for range 3 { // The new store needs some revisions to start.
		s.put("/other", "")
	}
	revision := s.put(followed, "old")
	watch, _ := s.open(d, command{Op: "follow", Key: []byte(followed)})
	p.setCut(true)
	harness.Wipe(s.cluster.Nodes[0])
	s.cluster.Nodes[0].Start()
	s.cluster.AwaitPut("the new store", s.admin, "/other", nil)
	waittest.Until(s.t, "the same revision", func() bool { return s.put(followed, "new") >= revision })
	p.setCut(false)
	return s.sameEntries("the state", watch.next(), followed)
}

func unreadableKey(s *scene) error {
	s.admin = s.cluster.EnableUsers(slices.Concat(
		[]*client.AuthChange{client.AddRole("app"), client.GrantSpan("app", client.MayReadWrite, client.Prefix(watched))},
		harness.User("app", "app-password", "app"),
	)...)
	wrong := startDriver(s.t, s.library).do(command{Op: "connect", Servers: withLogin(s.cluster.URLs[0], "app:wrong"), Timeout: longTTL})
	d := s.connectTo(command{Servers: withLogin(s.cluster.URLs[0], "app:app-password")})
	watch, _ := s.open(d, command{Op: "follow", Key: []byte(followed)})
	must.OK(s.t, must.Err(s.admin.ChangeUsers(s.ctx, client.RevokeRole("app", "app"))))
	return errors.Join(
		expect("a wrong password", wrong, "login_failed"),
		expect("the watch", watch.next(), "permission_denied"),
		expect("a lock", d.do(lockCommand(longTTL)), "permission_denied"),
	)
}

func closedClient(s *scene) error {
	d, _ := s.connect()
	watch, _ := s.open(d, command{Op: "follow", Key: []byte(followed)})
	s.ok(d.do(command{Op: "close"}))
	return errors.Join(
		expect("a put", d.do(command{Op: "put", Key: []byte("/k")}), "closed"),
		expect("the watch", watch.next(), "closed"),
	)
}
