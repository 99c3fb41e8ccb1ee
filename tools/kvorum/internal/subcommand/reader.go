package subcommand

import (
	"context"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// readerPollMillis is how long the goroutine of WhileRead may outlive its context.
const readerPollMillis = 200

// WhileRead returns a context that also ends when out is a pipe that has lost its reader. Otherwise only
// the next write would notice that.
func WhileRead(ctx context.Context, out io.Writer) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	file, _ := out.(*os.File)
	raw, err := file.SyscallConn()
	if info, failed := file.Stat(); err != nil || failed != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return ctx, cancel
	}
	go func() {
		_ = raw.Control(func(fd uintptr) { // fails only if out is closed, which the next write reports
			for pipe := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLHUP}}; ctx.Err() == nil; {
				n, err := unix.Poll(pipe, readerPollMillis)
				if pipe[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
					cancel()
				}
				if n > 0 || (err != nil && err != unix.EINTR) {
					return
				}
			}
		})
	}()
	return ctx, cancel
}
