package display

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// LeaseName formats the id of a lease as etcdctl and the command line do.
func LeaseName(id int64) string { return fmt.Sprintf("%016x", uint64(id)) }

// Expiry describes a key's lease or time to live.
func Expiry(lease int64, ttl time.Duration) string {
	switch {
	case lease != 0:
		return "the lease " + LeaseName(lease)
	case ttl != 0:
		return "a time to live of " + ttl.String()
	}
	return "no expiry"
}

// Millis converts milliseconds to a duration.
func Millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// Many formats a number with the singular or the plural of its noun.
func Many(n any, one, more string) string {
	s := fmt.Sprint(n)
	if s == "1" {
		return "1 " + one
	}
	return Thousands(s) + " " + more
}

// Part is a piece of a text. It has either printable characters, or the escape sequence of one
// character that is invisible or would change how others are shown.
type Part struct {
	Text    string
	Escaped bool
}

// Parts splits a text into printable pieces and escape sequences.
func Parts(s string) (list []Part) {
	plain := 0
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		if (r == utf8.RuneError && n == 1) || !unicode.IsPrint(r) {
			if plain < i {
				list = append(list, Part{s[plain:i], false})
			}
			quoted := strconv.Quote(s[i : i+n])
			list = append(list, Part{quoted[1 : len(quoted)-1], true})
			plain = i + n
		}
		i += n
	}
	if plain < len(s) {
		list = append(list, Part{s[plain:], false})
	}
	return list
}

// Flat escapes a text for places that have no markup, such as titles.
func Flat(s string) string {
	var b strings.Builder
	for _, p := range Parts(s) {
		b.WriteString(p.Text)
	}
	return b.String()
}

// Count formats a number with thin spaces between its thousands.
func Count(n int64) string { return Thousands(strconv.FormatInt(n, 10)) }

// Thousands inserts thin spaces between the thousands of a decimal number.
func Thousands(s string) string {
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "\u2009" + s[i:]
	}
	return s
}

// Spaced replaces the thin spaces of Count and Size with ordinary ones, for a text that also has users' input. Parts would escape
// them there.
func Spaced(s string) string { return strings.ReplaceAll(s, "\u2009", " ") }

// Size formats a number of bytes with a binary unit.
func Size[N int | int64 | uint64](n N) string {
	if n < 1024 {
		return fmt.Sprintf("%d\u2009B", n)
	}
	f, unit := float64(n)/1024, 0
	for f >= 1000 && unit < 4 {
		f, unit = f/1024, unit+1
	}
	if f < 9.95 {
		return fmt.Sprintf("%.1f\u2009%ciB", f, "KMGTP"[unit])
	}
	return fmt.Sprintf("%.0f\u2009%ciB", f, "KMGTP"[unit])
}

// Span formats a duration in at most two units, such as "1m 30s".
func Span(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	case d < time.Minute:
		return d.Round(time.Second).String()
	case d < time.Hour:
		return fmt.Sprintf("%dm %02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh %02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd %dh", int(d.Hours())/24, int(d.Hours())%24)
}
