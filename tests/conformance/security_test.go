package conformance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/wait/waittest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/certs/authority"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	// shortTimeout makes the requests of a watch fail during an outage.
	shortTimeout = 2
	// outage is longer than a watch's poll interval and shortTimeout together.
	outage = 8 * time.Second
)

// application is a driver with a watch, a view and a lock.
type application struct {
	*driver
	watch, view, lock *call
}

// openEventually repeats a command that a short timeout has ended.
func (s *scene) openEventually(d *driver, cmd command) (c *call) {
	s.t.Helper()
	waittest.Until(s.t, "a "+cmd.Op, func() bool {
		c = d.send(cmd)
		r := c.next()
		return !r.temporary() && s.ok(r).Error == ""
	})
	return c
}

func (s *scene) startApplication(lock string, connection command) application {
	s.t.Helper()
	d := s.connectTo(connection)
	return application{
		driver: d,
		watch:  s.openEventually(d, command{Op: "watch", Key: []byte(watched), Revision: s.put("/start", "")}),
		view:   s.openEventually(d, command{Op: "view", Key: []byte(watched)}),
		lock:   s.openEventually(d, command{Op: "lock", Key: []byte(lock), TTL: longTTL}),
	}
}

// judgeApplication checks that the watch, the view and the lock still work after a step.
func (s *scene) judgeApplication(a application, step string) error {
	s.cluster.AwaitPut(step, s.admin, "/ready", nil)
	_, failure := changesUpTo(a.watch, s.put(watched+"step", step))
	if err := expect("the watch after "+step, failure, ""); err != nil {
		return err
	}
	var write reply
	waittest.Until(s.t, "a write after "+step, func() bool {
		write = a.do(command{Op: "fenced", Target: a.lock.id, Key: []byte("/k")})
		return !write.temporary()
	})
	return errors.Join(s.awaitView(a.driver, a.view), expect("the lock after "+step, write, ""))
}

// newAuthority returns a directory with a CA, and the certificates node and app.
func (s *scene) newAuthority() string {
	dir := s.t.TempDir()
	ca := must.Get(authority.Create(dir, false))
	must.Get(ca.Issue(authority.Request{Kind: certs.Node, Name: "node", Hosts: []string{"127.0.0.1"}}, false))
	must.Get(ca.Issue(authority.Request{Kind: certs.User, Name: "app"}, false))
	return dir
}

// restartWithTLS also replaces the test's own client.
func (s *scene) restartWithTLS(dir string, nodeFlags ...string) {
	flags := []string{"--ca-file", dir + "/ca.crt", "--cert-file", dir + "/node.crt", "--key-file", dir + "/node.key"}
	s.admin.Close()
	s.cluster.Nodes[0].Restart(slices.Concat(flags, nodeFlags)...)
	s.cluster.Fanouts[0].Restart(flags...)
	s.admin = connect.Client(s.t, s.cluster.URLs[0], client.NATS(append(tlsFiles(dir), nats.UserInfo("root", "root"))...))
}

func tlsFiles(dir string) []nats.Option {
	return []nats.Option{nats.RootCAs(dir + "/ca.crt"), nats.ClientCert(dir+"/app.crt", dir+"/app.key")}
}

func (s *scene) rotatePassword(file string) {
	must.OK(s.t, must.Err(s.admin.ChangeUsers(s.ctx, client.SetLogin(&client.Login{Name: "app", Password: "second"}))))
	time.Sleep(outage)
	must.WriteFile(s.t, file, "second")
}

// securityGuide takes running applications through docs/operate/security.md. The application gets its
// new password and the new CA too late, so that it is refused for a while.
func securityGuide(s *scene) error {
	first, second, own := s.newAuthority(), s.newAuthority(), s.t.TempDir()
	must.OK(s.t, os.CopyFS(own, os.DirFS(first)))
	must.WriteFile(s.t, filepath.Join(own, "password"), "first")
	must.OK(s.t, must.Err(s.admin.ChangeUsers(s.ctx, slices.Concat(harness.User("root", "root", "root"), harness.User("app", "first", "root"))...)))

	plain := s.startApplication("/locks/plain", command{Servers: s.cluster.URLs[0]})
	s.restartWithTLS(first, "--allow-plain")
	if err := s.judgeApplication(plain, "allow-plain"); err != nil {
		return err
	}
	plain.process.Kill()

	secured := s.startApplication("/locks/secured", command{Servers: s.cluster.URLs[0], Secrets: own, Timeout: shortTimeout})
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"requiring certificates", func() { s.restartWithTLS(first, "--allow-plain=false", "--client-cert-auth") }},
		{"enabling users", func() {
			waittest.Until(s.t, "authentication", func() bool { return must.Err(s.admin.ChangeUsers(s.ctx, client.EnableUsers())) == nil })
			s.cluster.AwaitLogin(s.admin)
		}},
		{"a new password", func() { s.rotatePassword(filepath.Join(own, "password")) }},
		{"a new CA", func() {
			s.restartWithTLS(second)
			time.Sleep(outage)
			for _, name := range []string{"app.key", "app.crt", "ca.crt"} {
				must.WriteFile(s.t, filepath.Join(own, name), must.ReadFile(s.t, filepath.Join(second, name)))
			}
		}},
	} {
		s.ctx = waittest.Context(s.t)
		step.run()
		if err := s.judgeApplication(secured, step.name); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}
