package svc

import (
	"io"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestHelpFitsATerminal(t *testing.T) {
	const help = "  --flag  one two three four five six\n"
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip(err)
	}
	defer terminal.Close()
	must.OK(t, unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 30}))
	if got := fitted(help, terminal); got != "  --flag  one two three four\n          five six\n" {
		t.Errorf("on a terminal:\n%s", got)
	}
	if got := fitted(help, io.Discard); got != help {
		t.Errorf("in a pipe:\n%s", got)
	}
}
