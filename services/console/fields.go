package console

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the browser names its zone, and a container may have no zone files

	"github.com/kvorum/kvorum/internal/input/moment"
	"github.com/kvorum/kvorum/internal/input/userinput"
)

// zoneField is a hidden field that the page's JavaScript fills with the browser's time zone, such as Europe/Berlin. Without
// JavaScript, pages show and parse times in UTC.
var zoneField = field{Name: "zone", Type: fieldHidden}

// parsed parses a field. An empty field is 0. An invalid field sets f.invalid, which keeps the action from being applied.
func parsed[T ~int64](f *formView, name string, parse func(string) (T, error)) T {
	text := strings.TrimSpace(f.get(name))
	if text == "" {
		return 0
	}
	n, err := parse(text)
	if err != nil && f.invalid == nil {
		f.invalid = badRequest(err.Error() + ".")
	}
	return n
}

func (f *formView) number(name string) int64 { return parsed(f, name, userinput.ParseCount) }

func (f *formView) duration(name string) time.Duration {
	return parsed(f, name, func(text string) (time.Duration, error) {
		d, err := moment.ParseDuration(text)
		if d%time.Millisecond != 0 {
			return 0, fmt.Errorf("%q is not a whole number of milliseconds", text)
		}
		return d, err
	})
}

func (f *formView) size(name string) int64 {
	return parsed(f, name, func(text string) (int64, error) {
		n, err := userinput.ParseSize(text)
		if ambiguous, ok := errors.AsType[*userinput.AmbiguousError](err); ok {
			n, err = ambiguous.Bytes, nil
			f.warn(fmt.Sprintf("%q is read as %s: for decimals, use a point", text, strings.Replace(text, ",", "", 1)))
		}
		if n > math.MaxInt64 {
			return 0, fmt.Errorf("%q is too large", text)
		}
		return int64(n), err
	})
}

// moment parses a revision, or a time in the browser's zone.
func (f *formView) moment(text string, now time.Time) (moment.Moment, error) {
	if revision, err := userinput.ParseCount(strings.ReplaceAll(text, "\u2009", "")); err == nil { // pages separate thousands with thin spaces
		text = strconv.FormatInt(revision, 10)
	}
	zone, err := time.LoadLocation(f.get(zoneField.Name))
	if err != nil {
		zone = time.UTC
		f.Notes = append(f.Notes, "The console does not know your browser's time zone, so a time without an offset is in UTC.")
	}
	m, err := moment.Parse(text, now.In(zone))
	if err != nil {
		return m, badRequest(err.Error() + ".")
	}
	return m, nil
}

// warn adds a warning of package userinput, if there is one.
func (f *formView) warn(warning string) {
	if warning != "" {
		f.Warnings = append(f.Warnings, warning+".")
	}
}

// checkFields collects the warnings about what was typed.
func (f *formView) checkFields() {
	for _, x := range f.Fields {
		if x.warning != nil {
			f.warn(x.warning(f.get(x.Name)))
		}
	}
}

// Warned returns a hash of the warnings about the visitor's input. A form that shows the warnings submits this hash, which
// confirms that the visitor has seen them.
func (f *formView) Warned() string { return fingerprint(f.Warnings) }

// numberField, durationField and sizeField are the exact inverses of number, duration and size.
func numberField(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

func durationField(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return moment.FormatDuration(d)
}

func sizeField(n int64) string {
	unit := ""
	for _, next := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n == 0 || n%1024 != 0 {
			break
		}
		n, unit = n/1024, next
	}
	return numberField(n) + unit
}
