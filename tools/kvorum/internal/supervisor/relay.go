package supervisor

import (
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
)

// The real-time signals that Linux's C libraries leave to programs. Other systems have none.
const firstRealTimeSignal, lastRealTimeSignal = 35, 64

// relayedSignals returns the signals that a Relay passes on. On a terminal, it leaves out the job-control signals, so that they
// still suspend kvorum and the shell notices.
func relayedSignals() []os.Signal {
	signals := append(svc.StopSignals(), syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, syscall.SIGALRM, syscall.SIGABRT)
	if !HasTerminal() {
		signals = append(signals, syscall.SIGTSTP, syscall.SIGCONT, syscall.SIGTTIN, syscall.SIGTTOU)
	}
	for sig := syscall.Signal(firstRealTimeSignal); sig <= lastRealTimeSignal; sig++ {
		signals = append(signals, sig)
	}
	return signals
}

// Relay handles signals in a supervisor process that should be invisible to its command. Whereas Listen stops the job at a
// signal, a Relay passes each signal on unchanged, and only to the command. The exception is the first SIGTERM, which Job.Stop
// sends later, so that the supervisor can first release what it holds, such as a registered key.
type Relay struct {
	stopTimeout time.Duration
	stopping    context.Context
	stop        context.CancelFunc

	mu          sync.Mutex
	job         *Job // the newest; nil before the first
	restarting  bool // job is being replaced
	interrupted bool // job has received SIGINT or SIGQUIT
}

// NewRelay starts handling signals. The returned context is canceled when the job must be stopped and no other job may be
// started. That happens after SIGTERM, when the parent process is gone, and after SIGINT or SIGQUIT while no command is running
// that could handle them.
func NewRelay(ctx context.Context, stopTimeout time.Duration) (*Relay, context.Context) {
	r := &Relay{stopTimeout: stopTimeout}
	r.stopping, r.stop = context.WithCancel(ctx)
	own := make(chan os.Signal, 16)
	signal.Notify(own, append(relayedSignals(), syscall.SIGPIPE, syscall.SIGTSTP)...)
	syscall.CloseOnExec(pipeFD)
	forwarded := make(chan syscall.Signal)
	go readSignals(os.NewFile(pipeFD, "signals"), forwarded)
	go r.run(own, forwarded)
	return r, r.stopping
}

func (r *Relay) run(own <-chan os.Signal, forwarded <-chan syscall.Signal) {
	received, terminated := map[os.Signal]int{}, false
	for {
		select {
		case sig := <-own:
			received[sig]++
		case sig, ok := <-forwarded:
			switch {
			case !ok:
				r.stop()
				return
			case sig == syscall.SIGPIPE: // this signal concerns the parent process's own output
			case sig == syscall.SIGTERM && !terminated:
				terminated = true
			default:
				fromTerminal := sig == syscall.SIGINT || sig == syscall.SIGQUIT || sig == syscall.SIGWINCH
				r.deliver(sig, fromTerminal && inParentGroup() && sentToGroup(sig, own, received))
			}
		}
		if terminated || received[syscall.SIGTERM] > 0 {
			r.stop()
		}
	}
}

// deliver sends a signal to the command. received says that the command already got it through its process group, so it is not
// sent again.
func (r *Relay) deliver(sig syscall.Signal, received bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	interrupts := sig == syscall.SIGINT || sig == syscall.SIGQUIT
	if (r.job == nil && (interrupts || sig == syscall.SIGHUP)) || (r.restarting && interrupts) {
		r.stop()
	}
	r.interrupted = r.interrupted || interrupts
	if r.job != nil && !received {
		r.job.signalCommand(sig)
	}
}

// Start starts the job that gets the signals from now on. That job's Stop first signals only the command, so that the command can
// stop its descendants itself.
func (r *Relay) Start(cmd *exec.Cmd, log io.Writer) (*Job, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	job, err := Start(cmd, log)
	if err == nil {
		job.stopTimeout = r.stopTimeout
		r.job, r.restarting, r.interrupted = job, false, false
	}
	return job, err
}

// StopForRestart stops the job, which Start is about to replace.
func (r *Relay) StopForRestart() {
	r.mu.Lock()
	job := r.job
	r.restarting = true
	r.mu.Unlock()
	job.Stop()
}

// Finish stops the job if the context has ended, and returns the command's ExitCode, or nil for 0.
func (r *Relay) Finish() error {
	r.mu.Lock()
	job, interrupted := r.job, r.interrupted
	r.mu.Unlock()
	if r.stopping.Err() != nil {
		job.Stop()
	}
	_, err := job.Finish(interrupted)
	return err
}
