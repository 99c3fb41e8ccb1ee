package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/supervisor"
)

// releasePatience bounds giving a name back; it runs out otherwise.
const releasePatience = 3 * time.Second

// tryOnce is the wait of --no-wait.
const tryOnce time.Duration = -1

// lookAtLease is how often is looked how much time the lock has left.
const lookAtLease = 250 * time.Millisecond

// The command under a lock is asked to end when the session has only this part of its
// time left without a renewal, and killed when it has that one: the next holder begins
// after everything has ended.
const (
	askAt  = 5
	killAt = 10
)

func lockCommand() *command {
	fs := flagSet()
	ttl := fs.Duration("ttl", client.DefaultSessionTTL, "how long the lock remains held after this process dies")
	wait := fs.Duration("wait", 0, "how long to wait if the lock is held; 0: without limit")
	noWait := fs.Bool("no-wait", false, "give up at once if the lock is held")
	list := fs.Bool("list", false, "print the holder and the waiters instead of running a command")
	return &command{
		name: "lock", args: "NAME -- COMMAND [ARGUMENT...]", summary: "run a command under a distributed lock", least: 1, most: 1 << 20, flags: fs, signals: true,
		example: "kvorum lock /locks/job -- ./job.sh\n" +
			"kvorum lock --list /locks/job",
		details: "Waits for the lock NAME in a fair queue, runs the command, and releases the lock. The command gets the fencing\n" +
			"token in KVORUM_FENCE, the lock's name in KVORUM_LOCK and its lease in KVORUM_LEASE. Writes with the condition\n" +
			"{\"lock\":NAME,\"fence\":FENCE} are rejected once the lock is lost, however long they were delayed.\n\n" +
			"If the lock cannot be renewed, or kvorum is terminated or killed, the command and its descendants get SIGTERM,\n" +
			"and SIGKILL 5 s later, or sooner if the lock is about to expire. Only then is the lock released. If the\n" +
			"command exits by itself, its background processes continue without the lock. Ctrl-C and Ctrl-Z go to the\n" +
			"command, which keeps the lock while it is suspended.\n\n" +
			"The exit code is the command's, or 128 plus the signal that terminated it; 1 if the lock was lost; 3 if --wait\n" +
			"timed out, with --no-wait if the lock is held, or with --list if nobody holds the lock.",
		run: func(ctx context.Context, s *session, args []string) error {
			switch {
			case *list && len(args) > 1:
				return usagef("--list takes the name of a lock and no command")
			case *list:
				warnIgnored(s, fs, "--list", "ttl", "wait", "no-wait")
				ctx, stop := interruptible(ctx)
				defer stop()
				s.detectTerminals()
				return s.printQueue(ctx, args[0])
			case len(args) < 2:
				return usagef("COMMAND is missing: usage: kvorum lock NAME -- COMMAND [ARGUMENT...]")
			case *wait < 0:
				return usagef("--wait %s: want 0 or more", *wait)
			case *noWait && fs.Changed("wait"):
				return usagef("--wait and --no-wait are mutually exclusive")
			case !supervisor.IsSupervisor():
				return supervisor.Spawn(ctx, s.args, s.In, s.Out, s.Err)
			case *noWait:
				*wait = tryOnce
			}
			return s.superviseLock(ctx, *ttl, *wait, args)
		},
	}
}

// superviseLock runs in the supervisor process.
func (s *session) superviseLock(ctx context.Context, ttl, wait time.Duration, args []string) error {
	waiting, holding := supervisor.Listen(ctx)
	return s.withSession(waiting, ttl, func(held *client.Session) error {
		lock := client.NewElection(held, args[0]) // a lock whose holder says who it is
		if err := s.lockWithin(waiting, lock, held.Lease(), args[0], wait); err != nil {
			return err
		}
		err := s.runUnder(waiting, holding, lock, held, ttl, args)
		release, cancel := context.WithTimeout(context.WithoutCancel(ctx), releasePatience)
		defer cancel()
		_ = lock.Resign(release) // closing the session does it otherwise
		return err
	})
}

// withSession runs fn with a session, which it ends afterwards.
func (s *session) withSession(ctx context.Context, ttl time.Duration, fn func(*client.Session) error) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	held, err := c.NewSession(ctx, client.SessionTTL(ttl))
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releasePatience)
		defer cancel()
		_ = held.Close(ctx)
	}()
	return fn(held)
}

// lockWithin waits for a lock, and tells why it takes long.
func (s *session) lockWithin(ctx context.Context, lock *client.Election, lease int64, name string, wait time.Duration) error {
	limited, cancel := ctx, context.CancelFunc(func() {})
	if wait != 0 {
		limited, cancel = context.WithTimeout(ctx, wait)
	}
	defer cancel()
	notice := time.AfterFunc(noticeAfter, func() {
		if l, err := lock.Leader(limited); err == nil && l.Fence != 0 && l.Lease != lease && lock.Fence() == 0 {
			fmt.Fprintf(s.Err, "kvorum: waiting for %s: held by %s\n", keyText(name), holder(l.Value, l.Lease))
		}
	})
	defer notice.Stop()
	host, _ := os.Hostname()
	value := fmt.Appendf(nil, "%s pid %d", host, os.Getppid())
	var held bool
	var err error
	if wait != 0 { // the limit does not apply to a free lock
		_, held, err = lock.TryCampaign(ctx, value)
	}
	if !held && (err == nil || api.KindOf(err).Retryable()) && limited.Err() == nil {
		_, err = lock.Campaign(limited, value)
		if held = err == nil; errors.Is(err, context.DeadlineExceeded) {
			err = nil
		}
	}
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(s.Err, "kvorum: interrupted while waiting: the command was not run")
		if code := exitCode(0); supervisor.HasTerminal() && errors.As(context.Cause(ctx), &code) {
			return code
		}
		return exitCode(ExitError)
	case held || err != nil:
		return err
	}
	who, cancel := context.WithTimeout(ctx, noticeAfter)
	defer cancel()
	l, _ := lock.Leader(who)
	why := ""
	if wait != tryOnce {
		why = fmt.Sprintf("timed out after %s, ", wait)
	}
	fmt.Fprintf(s.Err, "kvorum: %sthe command was not run: %s holds %s\n", why, holder(l.Value, l.Lease), keyText(name))
	return errNo
}

// holder names who holds a lock or waits for it.
func holder(value []byte, lease int64) string {
	switch {
	case len(value) > 0:
		return text(string(value))
	case lease == 0:
		return "another"
	}
	return fmt.Sprintf("the lease %016x", uint64(lease))
}

// printQueue prints who holds a lock and who waits for it, in their order.
func (s *session) printQueue(ctx context.Context, name string) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	var queue []client.KeyValue
	for kv, err := range c.List(ctx, client.Prefix(name+"/")) {
		if err != nil {
			return err
		}
		if kv.Lease != 0 && kv.Key == fmt.Sprintf("%s/%016x", name, uint64(kv.Lease)) {
			queue = append(queue, kv)
		}
	}
	if len(queue) == 0 {
		fmt.Fprintf(s.Err, "kvorum: nobody holds %s\n", keyText(name))
		return errNo
	}
	slices.SortFunc(queue, func(a, b client.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
	var messages []*kvpb.KeyValue
	var rows []string
	for i, kv := range queue {
		messages = append(messages, kv.Proto())
		state := "waits"
		if i == 0 {
			state = "holds"
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%016x\t%s", state, kv.CreateRevision, uint64(kv.Lease), s.cell(kv.Value)))
	}
	return printAll(s, messages, "STATE\tFENCE\tLEASE\tWHO", rows)
}

// runUnder runs a command while a lock is held, and returns when all that it started
// has ended. It is ended when ctx does; typed has ended when somebody interrupted it.
func (s *session) runUnder(typed, ctx context.Context, lock *client.Election, held *client.Session, ttl time.Duration, args []string) error {
	j, err := startJob(s, supervisor.Start, args[1:], []string{fmt.Sprintf("KVORUM_FENCE=%d", lock.Fence()), "KVORUM_LOCK=" + args[0], fmt.Sprintf("KVORUM_LEASE=%016x", uint64(held.Lease()))})
	if err != nil {
		return err
	}
	j.Urgent = func() bool { return held.Left() < ttl/killAt }
	signal.Ignore(syscall.SIGTTOU) // what is said from here on must not stop this process
	lost := false
	for running := true; running; {
		select {
		case <-j.Exited():
			running = false
		case <-lock.Done():
			running, lost = false, true
			fmt.Fprintf(s.Err, "kvorum: the lock is lost, terminating the command: %s\n", oneLine(lock.Err()))
			j.Stop()
		case <-ctx.Done():
			running = false
			j.Stop()
		case <-time.After(min(lookAtLease, max(held.Left()-ttl/askAt, time.Millisecond))):
			if held.Left() < ttl/askAt && held.Err() == nil {
				running, lost = false, true
				fmt.Fprintf(s.Err, "kvorum: cannot renew the lock, terminating the command before the lock expires\n")
				j.Stop()
			}
		}
	}
	background, err := j.Finish(typed.Err() != nil)
	if background {
		fmt.Fprintf(s.Err, "kvorum: the command's background processes continue without the lock: make the command wait for them\n")
	}
	if err != nil || !lost {
		return err
	}
	return exitCode(ExitError)
}
