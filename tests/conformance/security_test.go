package conformance

import (
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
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

// securityGuide takes running applications through docs/operate/security.md.
func securityGuide(s *scene) error {
	o := newOperator(s)
	plain := s.startApplication("/locks/plain", command{Servers: s.cluster.URLs[0]})
	o.restart("--allow-plain")
	if err := s.judgeApplication(plain, "allow-plain"); err != nil {
		return err
	}
	plain.process.Kill()

	secured := s.startApplication("/locks/secured", command{Servers: s.cluster.URLs[0], Secrets: o.appDir, Timeout: shortTimeout})
	oldSecret, newSecret := string(must.ReadFile(s.t, o.secretFile)), "the-secret-after-the-rotation"
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"requiring certificates", func() { o.restart("--allow-plain=false", "--client-cert-auth") }},
		{"enabling users", o.enableUsers},
		{"a new password", o.rotatePassword},
		{"an unannounced CA", o.replaceCA},
		{"rotating the CA", o.rotateCA},
		{"renewing certificates", o.renewCertificates},
		// The restarts for the secret also apply the guide's remaining flags.
		{"adding a secret", func() { o.setSecret(oldSecret+"\n"+newSecret, "--tls-min-version", "TLS1.3") }},
		{"swapping the secrets", func() { o.setSecret(newSecret + "\n" + oldSecret) }},
		{"removing the old secret", func() { o.setSecret(newSecret, "--crl-file", o.writeCRL()) }},
		{"revoking tokens", o.revokeTokens},
		{"revoking the certificate", func() { o.revokeCertificate(secured) }},
	} {
		s.ctx = waittest.Context(s.t)
		step.run()
		if err := s.judgeApplication(secured, step.name); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}
