package conformance

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// awaitState returns the first snapshot of a view that meets a condition.
func (s *scene) awaitState(d *driver, view *call, what string, ok func(reply) bool) (r reply) {
	s.t.Helper()
	waittest.Until(s.t, what, func() bool {
		r = d.do(command{Op: "snapshot", Target: view.id})
		return ok(r)
	})
	return r
}

// offlineView starts a driver although the proxy is cut, and opens a view with a cache file. Its requests do not time out, so
// the view opens only if it does not wait for one.
func (s *scene) offlineView(p *proxy, file string) (*driver, *call, reply) {
	s.t.Helper()
	d := s.connectTo(command{Servers: p.urls[0], AllowOffline: true, Timeout: longTTL})
	view, _ := s.open(d, command{Op: "view", Key: []byte(watched), Path: file})
	return d, view, s.ok(d.do(command{Op: "snapshot", Target: view.id}))
}

// viewInOutage checks that a view reports a lost connection, and that the next process starts with its keys.
func viewInOutage(s *scene) error {
	dir := s.t.TempDir()
	file, fileOfGo := filepath.Join(dir, "cache"), filepath.Join(dir, "go")
	s.put(watched+"deleted", "")
	p := startProxy(s.t, s.cluster.URLs)
	first := s.connectTo(command{Servers: p.urls[0], Timeout: longTTL})
	view, _ := s.open(first, command{Op: "view", Key: []byte(watched), Path: file})
	last := must.In(s.t).Get(s.admin.Txn().Then(
		client.Delete(watched+"deleted"), client.Put(watched+"\xff", []byte("\x00\xfe")), client.Put(watched+"é", []byte("<last>"), client.WithTTL(time.Hour)),
	).Commit(client.WithNote(s.ctx, "a note"))).Revision
	waittest.Until(s.t, "the change in the file", func() bool { return bytes.Contains(must.ReadFile(s.t, file), []byte("last")) })
	if mode := must.In(s.t).Get(os.Stat(file)).Mode(); mode != 0o600 {
		return fmt.Errorf("the file has the mode %v", mode)
	}
	stored := must.In(s.t).Get(s.admin.View(s.ctx, client.Prefix(watched), client.CacheFile(fileOfGo, nil)))
	stored.Close()

	p.setCut(true)
	cut := time.Now()
	lost := s.awaitState(first, view, "the view to report the outage", func(r reply) bool { return r.Delay != "" })
	if err := errors.Join(s.sameEntries("in the outage", lost, watched), s.readByGo(p, file, stored.Snapshot())); err != nil || lost.FromCache {
		return errors.Join(fmt.Errorf("after the connection was lost: %+v", lost), err)
	}
	var d *driver
	for _, name := range []string{fileOfGo, file} {
		var r reply
		least := time.Since(cut)
		d, view, r = s.offlineView(p, name)
		if err := s.sameEntries(name, r, watched); err != nil || !r.FromCache || r.Delay == "" || r.Revision != last || duration(r.Age) < least {
			return errors.Join(fmt.Errorf("from the file %s: %+v", name, r), err)
		}
	}

	last = s.put(watched+"meanwhile", "")
	p.setCut(false)
	r := s.awaitState(d, view, "the view to follow the store", func(r reply) bool { return !r.FromCache && r.Delay == "" })
	if r.Revision != last || r.ClusterUID == "" || r.ClusterUID != stored.Snapshot().ClusterUID() {
		return fmt.Errorf("after the outage, the view is at revision %d of %q, want %d", r.Revision, r.ClusterUID, last)
	}
	return s.sameEntries("after the outage", r, watched)
}

// readByGo checks that the Go client finds every field of the keys in a library's cache file.
func (s *scene) readByGo(p *proxy, file string, want *client.Snapshot) error {
	c := must.In(s.t).Get(client.Connect(s.ctx, p.urls[0], client.AllowOffline()))
	defer c.Close()
	view := must.In(s.t).Get(c.View(s.ctx, client.Prefix(watched), client.CacheFile(file, nil)))
	defer view.Close()
	text := func(snapshot *client.Snapshot) string {
		kvs := slices.Collect(snapshot.List(""))
		for i := range kvs {
			kvs[i].Time = kvs[i].Time.Truncate(time.Millisecond)
		}
		return fmt.Sprint(snapshot.ClusterUID(), snapshot.Revision(), kvs)
	}
	if got := text(view.Snapshot()); got != text(want) {
		return fmt.Errorf("the file has %s, want %s", got, text(want))
	}
	return nil
}

// refusedCacheFile checks that a wrong file is an error that changes nothing, and that a refused client does not serve its file.
func refusedCacheFile(s *scene) error {
	dir := s.t.TempDir()
	file := filepath.Join(dir, "cache")
	s.put(watched+"k", "")
	d, p := s.connect()
	s.open(d, command{Op: "view", Key: []byte(watched), Path: file})
	good := string(must.ReadFile(s.t, file))
	var errs []error
	for name, content := range map[string]string{
		"empty": "", "cut": good[:len(good)/2], "settings": `{"workers": 4}`, "list": "[]",
		"count": strings.Replace(good, `"count":"1"`, `"count":"2"`, 1), "outside": strings.Replace(good, watched+"k", "/other", 1),
		"other prefix": good, "missing/directory": "",
	} {
		path, prefix := filepath.Join(dir, name), watched
		if name == "other prefix" {
			prefix += "k"
		}
		exists := os.WriteFile(path, []byte(content), 0o600) == nil
		r := d.do(command{Op: "view", Key: []byte(prefix), Path: path})
		if r.Error != "bad_request" || !strings.Contains(r.Message, path) || exists && string(must.ReadFile(s.t, path)) != content {
			errs = append(errs, fmt.Errorf("the file %q was changed, or gives %s: %s", name, r.Error, r.Message))
		}
	}
	errs = append(errs, s.openWithReadOnlyCache(d, file))

	s.admin = s.cluster.EnableUsers(slices.Concat([]*client.AuthChange{client.AddRole("none")}, harness.User("app", "password", "none"))...)
	wrong := command{Op: "connect", Servers: withLogin(p.urls[0], "app:wrong"), AllowOffline: true, Timeout: longTTL}
	d = s.connectTo(command{Servers: withLogin(p.urls[0], "app:password")})
	errs = append(errs,
		expect("a wrong password", startDriver(s.t, s.library).do(wrong), "login_failed"),
		expect("a view without the permission", d.do(command{Op: "view", Key: []byte(watched), Path: file}), "permission_denied"))

	p.setCut(true)
	wrong.Timeout = shortTimeout
	d = s.connectTo(wrong)
	view, _ := s.open(d, command{Op: "view", Key: []byte(watched), Path: file})
	p.setCut(false)
	s.awaitState(d, view, "the refused login to end the view", func(r reply) bool { return r.Error == "login_failed" })
	return errors.Join(errs...)
}

// openWithReadOnlyCache checks that a view follows the store although it cannot replace its file, as on a full disk.
func (s *scene) openWithReadOnlyCache(d *driver, file string) error {
	if runtime.GOOS != "linux" {
		return nil
	}
	opened := must.In(s.t).Get(os.Open(file))
	defer opened.Close()
	path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), opened.Fd()) // not even root can create a file in that directory
	s.put(watched+"newer", "")
	view, _ := s.open(d, command{Op: "view", Key: []byte(watched), Path: path})
	return s.sameEntries("with a read-only file", s.ok(d.do(command{Op: "snapshot", Target: view.id})), watched)
}

// viewAge checks that a quiet view keeps being confirmed, and that a view which lacks a write is older than that write.
func viewAge(s *scene) error {
	d, _ := s.connect()
	view, _ := s.open(d, command{Op: "view", Key: []byte(watched)})
	s.put("/elsewhere", "")
	ageAfter := func(at time.Time) (r reply, younger bool) {
		elapsed := time.Since(at)
		r = s.ok(d.do(command{Op: "snapshot", Target: view.id}))
		return r, duration(r.Age) < elapsed
	}
	opened := time.Now()
	waittest.Until(s.t, "the view to be confirmed", func() bool { _, younger := ageAfter(opened); return younger })

	harness.KillAll(s.cluster.Fanouts)
	s.put(watched+"missed", "")
	for written := time.Now(); time.Since(written) < outage; time.Sleep(10 * pollInterval) {
		if r, younger := ageAfter(written); younger && len(r.Entries) == 0 {
			return fmt.Errorf("the view has an age of %.3f s, but lacks a write from %v ago", r.Age, time.Since(written))
		}
	}
	return nil
}
