package main

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// preciseTimer is a timerfd. Go's timers fire up to a millisecond late in an idle process.
type preciseTimer struct {
	*os.File
	fd int
}

func newPreciseTimer() (preciseTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return preciseTimer{}, fmt.Errorf("create a timer: %w", err)
	}
	return preciseTimer{os.NewFile(uintptr(fd), "timer"), fd}, nil
}

func (t preciseTimer) sleepUntil(due time.Time) {
	d := time.Until(due)
	if d <= 0 {
		return
	}
	err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
	if err == nil {
		var expirations [8]byte
		_, err = t.Read(expirations[:])
	}
	if err != nil {
		panic(fmt.Errorf("timer: %w", err))
	}
}
