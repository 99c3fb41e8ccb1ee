package conformance

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	lockName = "/locks/job"
	queue    = lockName + "/"
	// renewedTTL is the TTL of a lease whose first renewal a scenario waits for. That leaves it ten
	// seconds to get through.
	renewedTTL = 15
)

func lockCommand(ttl float64) command { return command{Op: "lock", Key: []byte(lockName), TTL: ttl} }

// openExpiring starts a lock or a lease with the short TTL, which a busy machine may let expire at once.
func (s *scene) openExpiring(d *driver, cmd command) (c *call) {
	s.t.Helper()
	waittest.Until(s.t, "a "+cmd.Op, func() bool {
		c = d.send(cmd)
		return c.next().Error == ""
	})
	return c
}

// judgeLoss checks that the former holder is told of its loss and can no longer write. It returns the
// holder's last reply.
func (s *scene) judgeLoss(d *driver, lock *call) (reply, error) {
	end := lock.nextWithin(s.patience)
	if err := expect("the former holder", end, "lock_lost"); err != nil {
		return end, err
	}
	err := expect("the former holder's write", d.do(command{Op: "fenced", Target: lock.id, Key: []byte("/late")}), "lock_lost")
	if len(s.list("/late")) > 0 {
		err = errors.New("the former holder's write was applied")
	}
	return end, err
}

// takeOver removes a holder by force while another waits.
func (s *scene) takeOver(remove func(holder client.KeyValue) error) error {
	d, _ := s.connect()
	first, held := s.open(d, lockCommand(longTTL))
	holder := s.list(queue)[0]
	second := d.send(lockCommand(longTTL))
	s.awaitKeys(queue, 2)
	must.OK(s.t, remove(holder))
	if _, err := s.judgeLoss(d, first); err != nil {
		return err
	}
	if next := second.next(); next.Fence <= held.Fence {
		return fmt.Errorf("the fence after %d is %d: %s", held.Fence, next.Fence, next.Message)
	}
	return errors.Join(
		expect("the next holder's write", d.do(command{Op: "fenced", Target: second.id, Key: []byte("/k")}), ""),
		expect("the release", d.stop(second), ""),
	)
}

func deletedKey(s *scene) error {
	return s.takeOver(func(holder client.KeyValue) error { return must.Err(s.admin.Delete(s.ctx, holder.Key)) })
}

func revokedLease(s *scene) error {
	return s.takeOver(func(holder client.KeyValue) error { return must.Err(s.admin.RevokeLease(s.ctx, holder.Lease)) })
}

// unawareHolder deletes a holder's key while it can hear nothing, so that only the fence stops its write.
func unawareHolder(s *scene) error {
	d, p := s.connect()
	lock, _ := s.open(d, lockCommand(longTTL))
	p.setDrop(func(string) bool { return true })
	must.OK(s.t, must.Err(s.admin.DeleteRange(s.ctx, client.Prefix(queue))))
	write := d.send(command{Op: "fenced", Target: lock.id, Key: []byte("/late")})
	waittest.Until(s.t, "the write", func() bool { return p.sent(api.SubjectTxn) > 0 })
	p.setDrop(nil)
	return expect("the write of a holder without a key", write.next(), "lock_lost")
}

// waiterTimeout checks that a waiter that gives up leaves neither its place nor its lease behind.
func waiterTimeout(s *scene) error {
	d, _ := s.connect()
	lock, _ := s.open(d, lockCommand(longTTL))
	impatient := lockCommand(longTTL)
	impatient.Timeout = 0.5
	if err := errors.Join(expect("the waiter", d.do(impatient), "lock_timeout"), expect("the release", d.stop(lock), "")); err != nil {
		return err
	}
	noLeases := func() bool {
		for range s.admin.Leases(s.ctx) {
			return false
		}
		return true
	}
	if !wait.Poll(s.ctx, pollInterval, noLeases) {
		return errors.New("a lease is left")
	}
	return nil
}

// semaphoreName checks that a lock is refused while its name is in use as a semaphore, with and without waiting.
func semaphoreName(s *scene) error {
	d, _ := s.connect()
	session := must.In(s.t).Get(s.admin.NewSession(s.ctx, client.SessionTTL(longTTL*time.Second)))
	must.In(s.t).Get(client.NewSemaphore(session, lockName, 1).Lock(s.ctx))
	try := lockCommand(longTTL)
	try.Try = true
	return errors.Join(expect("the waiter", d.do(lockCommand(longTTL)), "bad_request"), expect("the try", d.do(try), "bad_request"))
}

// tryLock checks that exactly one of several tries takes a free lock, and that the others write no key.
func tryLock(s *scene) error {
	d, _ := s.connect()
	start := s.put("/start", "")
	var tries, holders []*call
	for range 8 {
		tries = append(tries, d.send(command{Op: "lock", Key: []byte(lockName), TTL: longTTL, Try: true}))
	}
	for _, try := range tries {
		if r := try.next(); r.Error != "lock_timeout" {
			s.ok(r)
			holders = append(holders, try)
		}
	}
	if writes := s.put("/end", "") - start - 1; len(holders) != 1 || writes != 1 {
		return fmt.Errorf("%d tries have succeeded, with %d writes; want one each", len(holders), writes)
	}
	waiter := d.send(lockCommand(longTTL))
	s.awaitKeys(queue, 2)
	return errors.Join(
		expect("the holder's write", d.do(command{Op: "fenced", Target: holders[0].id, Key: []byte("/k")}), ""),
		expect("the release", d.stop(holders[0]), ""),
		expect("the waiter", waiter.next(), ""),
	)
}

// succeed takes the lock with the test's own client, and returns a hold that lasts from then on.
func (s *scene) succeed() check.Hold {
	s.t.Helper()
	session, err := s.admin.NewSession(s.ctx, client.SessionTTL(duration(longTTL)))
	must.OK(s.t, err)
	fence, err := client.NewMutex(session, lockName).Lock(s.ctx)
	must.OK(s.t, err)
	return check.Hold{Client: -1, Name: lockName, Fence: fence, From: now(), Until: check.Unknown}
}

// pausedHolder stops a holder's process until another has the lock. When it continues, it has no
// network, so only its clock can tell it.
func pausedHolder(s *scene) error {
	d, p := s.connect()
	lock := s.openExpiring(d, lockCommand(shortTTL))
	d.process.Signal(syscall.SIGSTOP)
	p.setCut(true)
	next := s.succeed()
	d.process.Signal(syscall.SIGCONT)
	end := lock.nextWithin(s.patience)
	return errors.Join(
		expect("the former holder", end, "lock_lost"),
		check.Locks(s.history(), []check.Hold{recordedHold(1, lockName, end), next}, 0),
	)
}

// cutOffHolder checks that a client without a network gives up its lock and its lease before the store does.
func cutOffHolder(s *scene) error {
	d, p := s.connect()
	lock := s.openExpiring(d, lockCommand(shortTTL))
	lease := s.openExpiring(d, command{Op: "lease", Key: []byte("/member"), TTL: shortTTL})
	p.setCut(true)
	next := s.succeed()
	s.awaitKeys("/member", 0)
	gone := now()
	p.setCut(false)
	lockEnd, err := s.judgeLoss(d, lock)
	leaseEnd := lease.nextWithin(s.patience)
	h := s.history()
	// The lease has to last at least as long as the library said that it was held.
	relied := check.Lease{Key: []byte("/member"), Renewed: []int64{leaseEnd.Until * 1000}, Gone: gone, How: "a read"}
	return errors.Join(
		err,
		expect("the lease", leaseEnd, "lease_lost"),
		check.Locks(h, []check.Hold{recordedHold(1, lockName, lockEnd), next}, 0),
		check.Leases(h, []check.Lease{relied}, 0),
	)
}

// awaitRenewal waits until the client has renewed a lease through the proxy.
func (s *scene) awaitRenewal(p *proxy) error {
	before := p.sent(api.SubjectLeaseKeepAlive)
	if !wait.Poll(s.ctx, pollInterval, func() bool { return p.sent(api.SubjectLeaseKeepAlive) > before }) {
		return errors.New("the lease is not renewed")
	}
	return nil
}

// hungNode checks that a holder leaves a silent connection in time to keep its lock.
func hungNode(s *scene) error {
	d, p := s.connect()
	lock, _ := s.open(d, lockCommand(renewedTTL))
	p.hang()
	return errors.Join(s.awaitRenewal(p), expect("the release", d.stop(lock), ""))
}

func blockedApplication(s *scene) error {
	d, p := s.connect()
	lock, _ := s.open(d, lockCommand(renewedTTL))
	gate := filepath.Join(s.t.TempDir(), "gate")
	s.open(d, command{Op: "block", Path: gate})
	err := s.awaitRenewal(p)
	must.WriteFile(s.t, gate, "")
	return errors.Join(err, expect("the release", d.stop(lock), ""))
}

// forkedChild checks that a child can use the client, and disturbs neither the lock nor the watch of its parent.
func forkedChild(s *scene) error {
	d, _ := s.connect()
	watch, _, start := s.follow(d)
	lock, _ := s.open(d, lockCommand(longTTL))
	child := d.do(command{Op: "fork", Target: lock.id, Key: []byte(watched + "child")})
	if !child.Succeeded || len(s.list(watched+"child")) != 1 {
		return fmt.Errorf("the child has failed, or has used its parent's lock: %s", child.Message)
	}
	last := s.put(watched+"last", "")
	return errors.Join(
		s.judgeWatch(s.history(), watch, start, last),
		expect("the parent's write", d.do(command{Op: "fenced", Target: lock.id, Key: []byte("/k")}), ""),
		expect("the release", d.stop(lock), ""),
	)
}
