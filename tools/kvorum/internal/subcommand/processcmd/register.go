package processcmd

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
	"github.com/kvorum/kvorum/tools/kvorum/internal/supervisor"
)

// RegisterCommand returns kvorum register.
func RegisterCommand() *subcommand.Command {
	config := registrationConfig{Check: hook.Command{Name: "--check"}}
	var stopTimeout time.Duration
	fs := subcommand.FlagSet()
	fs.StringVar(&config.Check.Line, "check", "", "shell `COMMAND` that must succeed for the key to exist")
	fs.DurationVar(&config.Interval, "interval", 2*time.Second, "interval between checks of the service and the key")
	fs.DurationVar(&config.Check.Timeout, "hook-timeout", 5*time.Second, "timeout of --check")
	fs.DurationVar(&config.TTL, "ttl", client.DefaultSessionTTL, "how long the key remains after this machine fails")
	stopTimeoutFlag(fs, &stopTimeout)
	return &subcommand.Command{
		Name: "register", Args: "KEY VALUE [-- COMMAND...]", Summary: "register a service while it is healthy", Least: 2, Most: 1 << 20, ProgramAt: 2, Flags: fs, Signals: true,
		Example: "kvorum register /web/a 10.0.0.7 -- ./server",
		Details: "The key is removed when the check fails or the command exits, and written again when the check passes, after an outage, and\n" +
			"if another client deletes it. An outage never stops the command. Without a command, the key stays until kvorum is interrupted.\n\n" +
			"When kvorum is terminated or killed, the key is removed before the command is stopped. The exit code is the command's.\n\n" + signalHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			config.Key, config.Value, config.Logf = args[0], []byte(args[1]), s.Logf
			switch before, _ := s.SplitCommand(args); {
			case len(before) > 2: // an unquoted VALUE must not become a command
				return subcommand.Usagef("%s: usage: kvorum register KEY VALUE [-- COMMAND...]", subcommand.Given(len(before)))
			case config.Key == "" || len(config.Key) > api.MaxKeyBytes:
				return subcommand.Usagef("KEY must have 1 to %d bytes", api.MaxKeyBytes)
			case config.Interval <= 0 || config.Check.Timeout <= 0 || stopTimeout <= 0:
				return subcommand.Usagef("--interval, --hook-timeout and --stop-timeout must be more than 0")
			case config.TTL < api.MinLeaseMillis*time.Millisecond:
				return subcommand.Usagef("--ttl %s: want at least %d ms", config.TTL, api.MinLeaseMillis)
			case len(args) == 2:
				ctx, stop := subcommand.Interruptible(ctx)
				defer stop()
				config.LoginTimeout = loginTimeout
				return keepRegistered(ctx, s, config)
			case !supervisor.IsSupervisor():
				return supervisor.SpawnRelay(ctx, s.Args, s.In, s.Out, s.Err)
			}
			return superviseRegistered(ctx, s, config, stopTimeout, args[2:])
		},
	}
}

// loginTimeout is how long kvorum register retries a refused login, which leaves time to update the password file after a
// rotation. After that time kvorum exits, so that its service manager notices. The timeout does not apply if register runs a
// command, because exiting would stop that command.
const loginTimeout = 30 * time.Second

// keepRegistered connects, however long that takes, and keeps the key until ctx ends.
func keepRegistered(ctx context.Context, s *subcommand.Session, config registrationConfig) error {
	err := s.WhileUnavailable(ctx, func() error {
		c, err := s.Connect(ctx)
		if err != nil {
			return err
		}
		return keepRegistration(ctx, c, config)
	})
	if ctx.Err() != nil {
		return nil //nolint:nilerr // an interruption is the normal end
	}
	return err
}

// superviseRegistered runs a command, and keeps the key registered until it exits. It runs in the supervisor process.
func superviseRegistered(ctx context.Context, s *subcommand.Session, config registrationConfig, stopTimeout time.Duration, command []string) error {
	relay, running := supervisor.NewRelay(ctx, stopTimeout)
	if _, err := s.ConnectionOptions(running); err != nil { // prompt for a password before the command gets the terminal
		return err
	}
	job, err := startJob(s, relay.Start, command, nil)
	if err != nil {
		return err
	}
	registered, deregister := context.WithCancel(running)
	defer deregister()
	go func() {
		<-job.Exited()
		deregister()
	}()
	if refused := keepRegistered(registered, s, config); refused != nil {
		job.Stop()
		return refused
	}
	return relay.Finish()
}
