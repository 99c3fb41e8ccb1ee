package hook

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// ReapOrphans reaps all children of this process until ctx ends, if it is PID 1, as in a container. PID 1 inherits the daemons
// that commands start, which would otherwise remain as zombies. Meanwhile, the process must start children only with Command.Run.
func ReapOrphans(ctx context.Context) {
	if os.Getpid() != 1 {
		return
	}
	exited := make(chan os.Signal, 1)
	signal.Notify(exited, syscall.SIGCHLD)
	go func() {
		defer signal.Stop(exited)
		for {
			if pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); pid > 0 || err == syscall.EINTR {
				continue
			}
			select {
			case <-exited:
			case <-ctx.Done():
				return
			}
		}
	}()
}
