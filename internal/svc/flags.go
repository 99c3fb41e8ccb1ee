package svc

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
)

// Flags is a flag set that already has what every service has: --config, --print-config,
// --log-level, --log-format, --pprof-listen and --version. The caller adds its own and
// calls Parse.
func Flags(name string) *pflag.FlagSet {
	fs := pflag.NewFlagSet(name, pflag.ContinueOnError)
	fs.SortFlags = false
	fs.String("config", "", "configuration `file`, with one NAME = VALUE per line")
	fs.Bool("print-config", false, "print all settings in that format and exit")
	fs.String("log-level", "info", "minimum log level: debug, info, warn, error")
	fs.String("log-format", "text", "log format: text or json")
	fs.String("pprof-listen", "", "loopback host:port for profiling this process (go tool pprof); empty: disabled")
	fs.Bool("version", false, "print the version and exit")
	return fs
}

// Parse parses args into a set made by Flags, adds what the file and the environment say
// (see ReadSettings), and makes the process's default logger one that writes text to stderr
// from --log-level on. It returns a usage error for unknown flags, bad values and
// positional arguments, and ErrDone after it has printed the version or the settings.
func Parse(fs *pflag.FlagSet, args []string) error {
	return parse(fs, fs, args, "", os.Stdout, stderr())
}

// ParseAndValidate is Parse followed by validate, which also runs for --print-config. validate
// checks the values that are given and reads the files that they name; required flags are the
// caller's to check afterwards. Its error ends the process with ExitUsage, unless it is temporary.
// At a start, that includes a missing file, which a certificate manager or a mount may yet provide.
func ParseAndValidate(fs *pflag.FlagSet, args []string, validate func() error) error {
	parsed := Parse(fs, args)
	if parsed != nil && !errors.Is(parsed, errPrinted) {
		return parsed
	}
	var temporary temporaryError
	switch err := validate(); {
	case err == nil:
		return parsed
	case errors.As(err, &temporary) && temporary.RetryLater(), parsed == nil && errors.Is(err, os.ErrNotExist):
		return err
	default:
		return Final(err)
	}
}

// temporaryError may pass without a change of the settings, as when the clock is not set yet.
type temporaryError interface{ RetryLater() bool }

// errPrinted is ErrDone after --print-config.
var errPrinted = fmt.Errorf("the settings were printed: %w", ErrDone)

// ParseCommand is Parse for a command of a program that is about one thing, which it returns:
// the only positional argument. what names it in the usage. The file and the environment are
// the program's; the command takes what it has flags for.
func ParseCommand(program, fs *pflag.FlagSet, args []string, what string) (string, error) {
	if err := parse(program, fs, args, what, os.Stdout, stderr()); err != nil {
		return "", err
	}
	return fs.Arg(0), nil
}

// given are the settings of the process, for exitCode.
var given atomic.Pointer[Settings]

func parse(program, fs *pflag.FlagSet, args []string, what string, stdout, stderr io.Writer) error {
	if slices.Equal(args, describe) {
		return &described{fs}
	}
	fs.SetOutput(stdout)
	fs.Usage = func() { fmt.Fprint(stdout, fitted(usage(program, fs, what), stdout)) }
	if err := input.ParseFlags(fs, args); err != nil {
		return parseError(fs, err)
	}
	if show, _ := fs.GetBool("version"); show {
		fmt.Fprintln(stdout, fs.Name(), ProgramVersion())
		return ErrDone
	}
	all, err := ReadSettings(program, fs)
	if err != nil {
		return Usagef("%v", err)
	}
	given.Store(all)
	level, _ := fs.GetString("log-level")
	format, _ := fs.GetString("log-format")
	logger, err := newLogger(stderr, level, format)
	if err != nil {
		return err
	}
	show, _ := fs.GetBool("print-config")
	switch {
	case what == "" && fs.NArg() > 0:
		return Usagef("unexpected argument %q", RedactURLs(fs.Arg(0)))
	case show:
		return cmp.Or(all.Print(stdout), checkCommon(fs), errPrinted)
	case what != "" && fs.NArg() != 1:
		return Usagef("%s takes one %s, not %d", fs.Name(), what, fs.NArg())
	}
	if err := checkCommon(fs); err != nil {
		return err
	}
	slog.SetDefault(logger)
	if address, _ := fs.GetString("pprof-listen"); address != "" {
		return servePprof(address)
	}
	return nil
}

// checkCommon validates the flags that mean the same in every program.
func checkCommon(fs *pflag.FlagSet) error {
	profiles, _ := fs.GetString("pprof-listen")
	return cmp.Or(checkAddresses(fs), checkAddressSyntax(fs), checkPprof(profiles))
}
