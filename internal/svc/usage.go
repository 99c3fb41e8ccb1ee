package svc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/input"
)

// usage is what --help prints.
func usage(program, fs *pflag.FlagSet, what string) string {
	example := SettingVariable(program, "log-level")
	return fmt.Sprintf("usage: %s [flags]\n%s\nFlags can also be set in a file, or in the environment: --log-level is %s there.\n",
		strings.TrimSpace(fs.Name()+" "+what), input.FormatFlags(fs), example)
}

// fitted wraps help to the width of a terminal. For other outputs, each flag stays on one line, which completion scripts parse.
func fitted(help string, out io.Writer) string {
	if f, ok := out.(*os.File); ok {
		if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil && size.Col > 0 {
			return input.WrapHelp(help, int(size.Col))
		}
	}
	return help
}

// parseError turns an error of the flag parser into a usage error. For an unknown flag, it suggests the nearest known one.
func parseError(fs *pflag.FlagSet, err error) error {
	var unknown *pflag.NotExistError
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return err
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "":
		withoutValue, _, _ := strings.Cut(err.Error(), "=") // the value may be a credential
		return Usagef("%s", withoutValue)
	case errors.As(err, &unknown):
		var names []string
		fs.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if near := input.NearestName(unknown.GetSpecifiedName(), names); near != "" {
			return Usagef("%v: did you mean --%s?", err, near)
		}
	}
	return Usagef("%v", err)
}

// describe is the argument list with which FlagsOf asks Parse for the flags. No shell can pass it, because it has a NUL byte.
var describe = []string{"\x00describe"}

// described is the error in which Parse returns the flags to FlagsOf.
type described struct{ flags *pflag.FlagSet }

func (*described) Error() string { return "the flags were asked for" }

// FlagsOf returns the flags of a program or of one of its commands, for the program's manual. main is the function that Main
// runs. That function must call Parse before it does anything else.
func FlagsOf(main func(ctx context.Context, args []string) error, command ...string) *pflag.FlagSet {
	var d *described
	if err := main(context.Background(), append(command, describe...)); !errors.As(err, &d) {
		panic(fmt.Sprintf("no flags were parsed: %v", err))
	}
	return d.flags
}
