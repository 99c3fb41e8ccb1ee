package processcmd

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
)

// tryOnce is the waiting time that stands for --no-wait.
const tryOnce time.Duration = -1

// lookAtLease is the longest interval between two checks of the time that the lock's lease has left.
const lookAtLease = 250 * time.Millisecond

// If the session cannot be renewed, the command under a lock gets SIGTERM when 1/askAt of the TTL is left, and SIGKILL at the
// latest when 1/killAt is left. So the command has ended before the lock's next holder begins.
const (
	askAt  = 5
	killAt = 10
)

// LockCommand returns kvorum lock.
func LockCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	ttl := fs.Duration("ttl", client.DefaultSessionTTL, "how long the lock remains held after this process dies")
	wait := fs.Duration("wait", 0, "how long to wait for the lock, also through outages; 0: without limit")
	noWait := fs.Bool("no-wait", false, "give up at once if the lock is held")
	limit := fs.Int("limit", 0, "use the semaphore NAME, which up to `N` commands hold at the same time")
	list := fs.Bool("list", false, "print the holder and the waiters instead of running a command; a NAME that ends with / is a prefix")
	return &subcommand.Command{
		Name: "lock", Args: "NAME -- COMMAND [ARGUMENT...]", Summary: "run a command under a distributed lock", Least: 1, Most: 1 << 20, ProgramAt: 1, Flags: fs, Signals: true,
		Example: "kvorum lock /locks/job -- ./job.sh\n" +
			"kvorum lock --limit 3 /locks/restart -- ./restart.sh\n" +
			"kvorum lock --list /locks/job",
		Details: "Waits for the lock NAME in a fair queue, runs the command, and releases the lock. The command gets the fencing\n" +
			"token in KVORUM_FENCE, the lock's name in KVORUM_LOCK and its lease in KVORUM_LEASE. Writes with the condition\n" +
			"{\"lock\":NAME,\"fence\":FENCE} are rejected once the lock is lost, however long they were delayed.\n" +
			"A kvorum that the command starts inherits the cluster's address and the credential files, but no password.\n\n" +
			"With --limit, the command gets no fencing token, but its key in KVORUM_LOCK_KEY and that key's create revision in\n" +
			"KVORUM_SLOT_REVISION. A name is either a lock or a semaphore: while one is in use, the other is refused.\n\n" +
			"If the lock cannot be renewed, or kvorum is terminated or killed, the command and its descendants get SIGTERM,\n" +
			"and SIGKILL 5 s later, or sooner if the lock is about to expire. Only then is the lock released. If the\n" +
			"command exits by itself, its background processes continue without the lock. Ctrl-C and Ctrl-Z go to the\n" +
			"command, which keeps the lock while it is suspended.\n\n" +
			"The exit code is the command's, or 128 plus the signal that terminated it. After a lost lock, that is usually\n" +
			"143, or 1 if the command exits with 0. The code is 3 if --wait timed out, with --no-wait if the lock is held, or\n" +
			"with --list if nobody holds the lock. It is 1 if --wait ends during an outage, the login is refused, or\n" +
			"the waiter's key is deleted or its lease revoked. The first attempt can take --timeout, even with a shorter --wait.\n\n" +
			"After a restore of the store, a waiter lets --ttl pass before it queues again, so that the holder has stopped.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			switch {
			case *list && len(args) > 1:
				return subcommand.Usagef("--list takes the name of a lock and no command")
			case *list:
				if err := subcommand.RefuseFlags(fs, "--list", "ttl", "wait", "no-wait", "limit"); err != nil {
					return err
				}
				ctx, stop := subcommand.Interruptible(ctx)
				defer stop()
				s.DetectTerminals()
				return subcommand.ExplainInterruption(ctx, printQueue(s, ctx, args[0]))
			case len(args) < 2:
				return subcommand.Usagef("COMMAND is missing: usage: kvorum lock NAME -- COMMAND [ARGUMENT...]")
			case fs.Changed("limit") && *limit < 1:
				return subcommand.Usagef("--limit %d: want 1 or more", *limit)
			case *wait < 0:
				return subcommand.Usagef("--wait %s: want 0 or more", *wait)
			case *noWait && fs.Changed("wait"):
				return subcommand.Usagef("--wait and --no-wait are mutually exclusive")
			case !supervisor.IsSupervisor():
				return supervisor.Spawn(ctx, s.Args, s.In, s.Out, s.Err)
			case *noWait:
				*wait = tryOnce
			}
			return superviseLock(s, ctx, *ttl, *wait, *limit, args)
		},
	}
}

// errHeld means that the lock is held by somebody else, and there is no time left to wait for it.
var errHeld = errors.New("the lock is held")

// superviseLock acquires the lock, runs the command and releases the lock. It runs in the supervisor process.
func superviseLock(s *subcommand.Session, ctx context.Context, ttl, wait time.Duration, limit int, args []string) error {
	waiting, holding := supervisor.Listen(ctx)
	limited, cancel := waiting, context.CancelFunc(func() {})
	if wait != 0 {
		limited, cancel = context.WithTimeout(waiting, wait)
	}
	defer cancel()
	var lock claim
	held, err := acquire(waiting, limited, s, ttl, func(attempt context.Context, held *client.Session) error {
		lock = newClaim(s, held, args[0], limit)
		if err := lockWithin(s, attempt, limited, lock, args[0], wait); err != nil {
			return err
		}
		if slot, ok := lock.(slotClaim); ok {
			if err := slot.checkLimits(waiting); err != nil {
				return err
			}
		}
		return awaitRenewal(waiting, lock, held, ttl)
	})
	if err != nil {
		return notAcquired(s, waiting, lock, args[0], wait, err)
	}
	defer closeSession(ctx, held)
	err = runUnder(s, waiting, holding, lock, held, ttl, args)
	release, cancel := context.WithTimeout(context.WithoutCancel(ctx), releasePatience)
	defer cancel()
	_ = lock.Unlock(release) // if this fails, closing the session releases the lock
	return err
}

// lockWithin waits for a lock until limited ends. After subcommand.NoticeAfter, it prints who holds the lock.
func lockWithin(s *subcommand.Session, ctx, limited context.Context, lock claim, name string, wait time.Duration) error {
	notice := time.AfterFunc(subcommand.NoticeAfter, func() {
		if who, _ := lock.blocker(limited); who != "" {
			fmt.Fprintf(s.Err, "kvorum: waiting for %s: held by %s\n", subcommand.KeyText(name), who)
		}
	})
	defer notice.Stop()
	if wait != 0 { // take a free lock even if the wait has already ended
		if _, held, err := lock.TryLock(ctx); held || err != nil {
			return err
		}
		if limited.Err() != nil {
			return errHeld
		}
	}
	_, err := lock.Lock(limited)
	return err
}

// notAcquired reports why the command was not run. It returns subcommand.ErrNo only if somebody else held the lock, or if the wait
// has timed out and the cluster still answers. lock is the last lock or semaphore slot that was requested, or nil if there was no
// session.
func notAcquired(s *subcommand.Session, ctx context.Context, lock claim, name string, wait time.Duration, cause error) error {
	if ctx.Err() != nil {
		fmt.Fprintln(s.Err, "kvorum: interrupted while waiting: the command was not run")
		if code := subcommand.ExitCode(0); supervisor.HasTerminal() && errors.As(context.Cause(ctx), &code) {
			return code
		}
		return subcommand.ExitCode(subcommand.ExitError)
	}
	refused, timedOut := errors.Is(cause, errHeld), wait > 0 && temporary(s, cause)
	if lock == nil || (!refused && !timedOut) {
		// Do not wrap the cause, because ErrLeaseNotFound would give the exit code ExitNo.
		if errors.Is(cause, client.ErrLeaseNotFound) || errors.Is(cause, errCancelled) {
			return errors.New("the command was not run: " + subcommand.OneLine(cause))
		}
		return cause
	}
	why := "the command was not run"
	if wait != tryOnce {
		why = fmt.Sprintf("timed out after %s, %s", wait, why)
	}
	asking, cancel := context.WithTimeout(ctx, releasePatience)
	defer cancel()
	switch who, err := lock.blocker(asking); {
	case err != nil && !refused:
		return fmt.Errorf("%s: %w", why, err)
	case who != "":
		why += fmt.Sprintf(": %s holds %s", who, subcommand.KeyText(name))
	case refused:
		why += fmt.Sprintf(": %s is held", subcommand.KeyText(name))
	}
	fmt.Fprintln(s.Err, "kvorum:", why)
	return subcommand.ErrNo
}

// holder describes a holder or waiter by the value of its key, or else by its lease.
func holder(value []byte, lease int64) string {
	switch {
	case len(value) > 0:
		return subcommand.Text(string(value))
	case lease == 0:
		return "another"
	}
	return fmt.Sprintf("the lease %016x", uint64(lease))
}

// runUnder runs a command while a lock is held. If the lock is lost or ctx ends, it stops the command, and waits for the command
// and its descendants. The second context, typed, ends when the user interrupts the command, for example with Ctrl-C.
func runUnder(s *subcommand.Session, typed, ctx context.Context, lock claim, held *client.Session, ttl time.Duration, args []string) error {
	env := slices.Concat(s.ConnectionVariables(), lock.variables(), []string{fmt.Sprintf("KVORUM_LEASE=%016x", uint64(held.Lease()))})
	j, err := startJob(s, supervisor.Start, args[1:], env)
	if err != nil {
		return err
	}
	j.Urgent = func() bool { return held.Left() < ttl/killAt }
	signal.Ignore(syscall.SIGTTOU) // printing from the background must not suspend this process
	lost := false
	for running := true; running; {
		select {
		case <-j.Exited():
			running = false
		case <-lock.Done():
			running, lost = false, true
			fmt.Fprintf(s.Err, "kvorum: the lock is lost, terminating the command: %s\n", subcommand.OneLine(lock.Err()))
			j.Stop()
		case <-ctx.Done():
			running = false
			j.Stop()
		case <-time.After(min(lookAtLease, max(held.Left()-ttl/askAt, time.Millisecond))):
			if held.Left() < ttl/askAt && held.Err() == nil {
				running, lost = false, true
				cause := ""
				if s.Token.Expired() {
					cause = " because the token has expired"
				}
				fmt.Fprintf(s.Err, "kvorum: cannot renew the lock%s, terminating the command before the lock expires\n", cause)
				j.Stop()
			}
		}
	}
	background, err := j.Finish(typed.Err() != nil)
	if background && s.Token != nil { // a running token command also counts as a descendant
		s.Token.Close()
		background, err = j.Finish(false)
	}
	if background {
		fmt.Fprintf(s.Err, "kvorum: the command's background processes continue without the lock: make the command wait for them\n")
	}
	if err != nil || !lost {
		return err
	}
	return subcommand.ExitCode(subcommand.ExitError)
}
