package page

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the browser names its zone, and a container may have no zone files

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
)

// ZoneField is a hidden field that the page's JavaScript fills with the browser's time zone, such as Europe/Berlin. Without
// JavaScript, pages show and parse times in UTC.
var ZoneField = Field{Name: "zone", Type: FieldHidden}

// parsed parses a field. An empty field is 0. An invalid field sets f.invalid, which keeps the action from being applied.
func parsed[T ~int64](f *FormView, name string, parse func(string) (T, error)) T {
	text := strings.TrimSpace(f.Get(name))
	if text == "" {
		return 0
	}
	n, err := parse(text)
	if err != nil {
		f.Refuse(f.FieldError(name, "%v", err))
	}
	return n
}

// FieldError returns the error for a field's input. It names the field by its label.
func (f *FormView) FieldError(name, format string, args ...any) *Error {
	t := &Error{Status: http.StatusBadRequest, Title: "Nothing was changed", Text: fmt.Sprintf(format, args...) + ".", Lasts: true, Field: name}
	for _, x := range f.declared {
		if x.Name == name {
			t.Text = x.Label + ": " + t.Text
		}
	}
	return t
}

// Require refuses the input of a field unless it is valid.
func (f *FormView) Require(valid bool, name, format string, args ...any) {
	if !valid {
		f.Refuse(f.FieldError(name, format, args...))
	}
}

func (f *FormView) Number(name string) int64 { return parsed(f, name, input.ParseCount) }

func (f *FormView) Duration(name string) time.Duration {
	return parsed(f, name, func(text string) (time.Duration, error) {
		d, err := input.ParseDuration(text)
		if d%time.Millisecond != 0 {
			return 0, fmt.Errorf("%q is not a whole number of milliseconds", text)
		}
		return d, err
	})
}

// TTLAdvice says what IsTTL accepts.
const TTLAdvice = "enter a duration from 100ms to 285 years, such as 90s, 10m or 30d, or leave it empty"

// IsTTL reports whether the cluster accepts a duration as a time to live. 0 means none.
func IsTTL(d time.Duration) bool {
	return d == 0 || d.Milliseconds() >= api.MinTTLMillis && d.Milliseconds() <= api.MaxLeaseMillis
}

func (f *FormView) Size(name string) int64 {
	return parsed(f, name, func(text string) (int64, error) {
		n, err := input.ParseSize(text)
		if ambiguous, ok := errors.AsType[*input.AmbiguousSizeError](err); ok {
			n, err = ambiguous.Bytes, nil
			f.Warn(fmt.Sprintf("%q is read as %s: for decimals, use a point", text, strings.Replace(text, ",", "", 1)))
		}
		if n > math.MaxInt64 {
			return 0, fmt.Errorf("%q is too large", text)
		}
		return int64(n), err
	})
}

// Moment parses a field with a revision, or with a time in the browser's zone.
func (f *FormView) Moment(name string, now time.Time) (input.Moment, error) {
	text := strings.TrimSpace(f.Get(name))
	if revision, err := input.ParseCount(strings.ReplaceAll(text, "\u2009", "")); err == nil { // pages separate thousands with thin spaces
		text = strconv.FormatInt(revision, 10)
	}
	zone, err := time.LoadLocation(f.Get(ZoneField.Name))
	if err != nil {
		zone = time.UTC
		f.Notes = append(f.Notes, "The console does not know your browser's time zone, so a time without an offset is in UTC.")
	}
	m, err := input.ParseMoment(text, now.In(zone))
	if err != nil {
		return m, f.FieldError(name, "%v", err)
	}
	return m, nil
}

// Warn adds a warning of package input, if there is one.
func (f *FormView) Warn(warning string) {
	if warning != "" {
		f.Warnings = append(f.Warnings, warning+".")
	}
}

// checkFields collects the warnings about what was typed.
func (f *FormView) checkFields() {
	for _, x := range f.Fields {
		if x.Warning != nil {
			f.Warn(x.Warning(f.Get(x.Name)))
		}
	}
}

// Warned returns a hash of the warnings about the visitor's input. A form that shows the warnings submits this hash, which
// confirms that the visitor has seen them.
func (f *FormView) Warned() string { return fingerprint(f.Warnings) }

// NumberField is the exact inverse of FormView.Number. DurationField and SizeField are those of Duration and Size.
func NumberField(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

func DurationField(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return input.FormatDuration(d)
}

func SizeField(n int64) string {
	unit := ""
	for _, next := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n == 0 || n%1024 != 0 {
			break
		}
		n, unit = n/1024, next
	}
	return NumberField(n) + unit
}
