package svc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/pflag"
)

// Exit codes of every binary.
const (
	ExitOK      = 0
	ExitFailure = 1 // it ran and failed; the last line on stderr says why
	ExitUsage   = 2 // it was called wrongly, and nothing was done; or another start does not help
)

// ErrDone is returned by a run function that has answered all it was asked,
// such as --version: exit code 0.
var ErrDone = errors.New("done")

type usageError struct{ msg string }

func (e *usageError) Error() string { return e.msg }

// Usagef makes an error that ends the process with ExitUsage.
func Usagef(format string, args ...any) error {
	return &usageError{fmt.Sprintf(format, args...)}
}

type finalError struct{ error }

// Final marks an error that every other start would meet again, so that the process ends with
// ExitUsage, and its supervisor can leave it at that.
func Final(err error) error { return &finalError{err} }

func (e *finalError) Unwrap() error { return e.error }

// Main runs a service and ends the process. run gets the arguments without the
// program's name and a context that the first signal to stop cancels, as
// UntilSignal says; it then has as long as it needs to stop in order.
func Main(name string, run func(ctx context.Context, args []string) error) {
	allowSlack()
	ctx, _ := UntilSignal(context.Background(), name, stopping)
	boundMemory(ctx)
	os.Exit(exitCode(ctx, stderr(), name, run(ctx, os.Args[1:])))
}

// exitCode turns the outcome of run into the process's, and prints a failure.
// A run that ends with the context's own error after a signal has stopped as
// it was told to.
func exitCode(ctx context.Context, stderr io.Writer, name string, err error) int {
	var usage *usageError
	var final *finalError
	explained := func() string { return given.Load().Explain(RedactText(oneLine(err)) + whoMayNot(err)) }
	switch {
	case err == nil, errors.Is(err, ErrDone), errors.Is(err, pflag.ErrHelp):
		return ExitOK
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return ExitOK
	case errors.As(err, &usage):
		say(stderr, name, explained()+" (try --help)")
		return ExitUsage
	}
	say(stderr, name, explained())
	if errors.As(err, &final) {
		return ExitUsage
	}
	return ExitFailure
}

// whoMayNot says as whom the program runs, where that decides: in a container, or under a
// service manager, it is seldom who made the files. Badger puts most errors into text.
func whoMayNot(err error) string {
	const runsAs = "this program runs as user" // an error about the data directory says so already
	if uid, text := os.Getuid(), err.Error(); uid >= 0 && strings.Contains(text, fs.ErrPermission.Error()) && !strings.Contains(text, runsAs) {
		return fmt.Sprintf(" (%s %d)", runsAs, uid)
	}
	return ""
}

func oneLine(err error) string {
	return strings.Join(strings.FieldsFunc(err.Error(), func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
}
