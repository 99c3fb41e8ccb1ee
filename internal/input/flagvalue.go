package input

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// This file lets flags take sizes with units (8GiB), durations in days (30d) and paths
// that begin with ~/. It rewrites such values to the plain form that pflag parses. The type and
// the name of a flag say which kind of value it takes.

// ParseFlags is fs.Parse with NormalizeFlag applied to every value. It refuses a flag in place of a value. It also refuses an empty
// value, unless the flag's help gives that a meaning after the word "empty:".
func ParseFlags(fs *pflag.FlagSet, args []string) error {
	return fs.ParseAll(args, func(f *pflag.Flag, value string) error {
		if err := checkGiven(fs, args, f, value); err != nil {
			return err
		}
		value, err := NormalizeFlag(f, value)
		if err != nil {
			return fmt.Errorf("invalid argument for --%s: %w", f.Name, err)
		}
		return fs.Set(f.Name, value)
	})
}

// NormalizeFlag returns a flag's value in the plain form that pflag parses. A value that is already in that form is unchanged.
func NormalizeFlag(f *pflag.Flag, value string) (string, error) {
	switch {
	case f.Value.Type() == "duration", strings.HasSuffix(f.Name, "-retention"):
		return plainDuration(value), nil
	case strings.HasSuffix(f.Name, "-bytes"), f.Name == "write-rate", f.Name == "bytes":
		return plainSize(value)
	case strings.HasPrefix(strings.TrimPrefix(f.Value.Type(), "u"), "int"):
		return plainDecimal(value), nil
	case strings.HasSuffix(f.Name, "-file"), strings.HasSuffix(f.Name, "-dir"), slices.Contains(otherPaths, f.Name):
		return expandHome(value)
	}
	return value, nil
}

var otherPaths = []string{"config", "audit-log", "dir", "file", "restore"}

// ParseFlagDuration reads a duration as a flag does: like ParseDuration, or with a sign.
func ParseFlagDuration(text string) (time.Duration, error) {
	return time.ParseDuration(plainDuration(text))
}

// plainDuration converts a duration such as 30d into Go's syntax. Text that is not a duration is returned unchanged: the flag either
// reports it, or has another use for it, such as a number of revisions.
func plainDuration(text string) string {
	if _, err := time.ParseDuration(text); err == nil {
		return text
	}
	d, err := ParseDuration(text)
	switch {
	case err != nil:
		return text
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}

func plainSize(text string) (string, error) {
	text = plainDecimal(text)
	if _, err := strconv.ParseUint(text, 0, 64); err == nil {
		return text, nil
	}
	n, err := ParseSize(text)
	if err != nil {
		return "", err
	}
	return strconv.FormatUint(n, 10), nil
}

var leadingZeros = regexp.MustCompile(`^([-+]?)(?:0_?)+(\d[\d_]*)$`)

// plainDecimal removes the leading zeros of an integer, with which pflag would read it as octal.
func plainDecimal(text string) string { return leadingZeros.ReplaceAllString(text, "$1$2") }

// expandHome replaces a leading ~ with the home directory. It leaves the path unchanged if the path exists below a directory that
// is literally named "~": earlier releases created such a directory, and a node must find its data there.
func expandHome(path string) (string, error) {
	if path != "~" && !strings.HasPrefix(path, "~/") {
		return path, nil
	}
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return path, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cannot expand ~: %w", err)
	}
	return home + path[1:], nil
}
