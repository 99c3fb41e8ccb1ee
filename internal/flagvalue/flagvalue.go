// Package flagvalue lets flags take sizes with units (8GiB), durations in days (30d) and paths
// that begin with ~/. It rewrites such values to the plain form that pflag parses. The type and
// the name of a flag say which kind of value it takes.
package flagvalue

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"
)

// Parse is fs.Parse with Normalize applied to every value.
func Parse(fs *pflag.FlagSet, args []string) error {
	return fs.ParseAll(args, func(f *pflag.Flag, value string) error {
		value, err := Normalize(f, value)
		if err != nil {
			return fmt.Errorf("invalid argument for --%s: %w", f.Name, err)
		}
		return fs.Set(f.Name, value)
	})
}

// Normalize returns the plain form of a value. Values that have it already are unchanged.
func Normalize(f *pflag.Flag, value string) (string, error) {
	switch {
	case f.Value.Type() == "duration", strings.HasSuffix(f.Name, "-retention"):
		return withoutDays(value), nil
	case strings.HasSuffix(f.Name, "-bytes"), f.Name == "write-rate", f.Name == "bytes":
		return size(value)
	case strings.HasSuffix(f.Name, "-file"), strings.HasSuffix(f.Name, "-dir"), slices.Contains(otherPaths, f.Name):
		return expandHome(value)
	}
	return value, nil
}

var otherPaths = []string{"config", "audit-log", "dir", "file", "restore"}

// ParseDuration is time.ParseDuration with the unit d, which is 24 hours.
func ParseDuration(text string) (time.Duration, error) { return time.ParseDuration(withoutDays(text)) }

var leadingDays = regexp.MustCompile(`^(\d+(?:\.\d+)?)d(\d.*)?$`)

func withoutDays(text string) string {
	m := leadingDays.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	days, _ := strconv.ParseFloat(m[1], 64) // an overflow gives +Inf, which is no duration
	return strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + m[2]
}

// sizeWithUnit excludes commas, which humanize drops: "1,5GB" would be 15 GB.
var sizeWithUnit = regexp.MustCompile(`^(\d+ ?[bB]|\d+(\.\d+)? ?(?i:[kmgtp]i?b?))$`)

func size(text string) (string, error) {
	if _, err := strconv.ParseUint(text, 0, 64); err == nil {
		return text, nil
	}
	n, err := humanize.ParseBytes(text)
	if err != nil || !sizeWithUnit.MatchString(text) {
		return "", errors.New("must be an integer, or a size such as 512MB or 1.5GiB")
	}
	return strconv.FormatUint(n, 10), nil
}

// expandHome leaves a path alone if it exists below a directory that is literally named "~":
// earlier releases created one, and a node must find its data there.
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
