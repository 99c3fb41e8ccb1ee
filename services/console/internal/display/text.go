package console

import (
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// functions are those of templates.
var functions = template.FuncMap{
	"parts":  parts,
	"size":   size[int],
	"bytes":  size[uint64],
	"count":  count,
	"lease":  leaseName,
	"wide":   func(n int) int64 { return int64(n) },
	"span":   span,
	"ms":     time.Duration.Milliseconds,
	"many":   many,
	"crumbs": crumbs,
	"scanLimits": func() string {
		return fmt.Sprintf("It stops after %d matches, %s keys or %s.", entriesMax, count(scanKeysMax), size(scanBytesMax))
	},
	"serving": serving,
}

// none stands for a setting that is not made.
const none = "none"

func leaseName(id int64) string { return fmt.Sprintf("%016x", uint64(id)) }

// expiry says what ends a key.
func expiry(lease int64, ttl time.Duration) string {
	switch {
	case lease != 0:
		return "the lease " + leaseName(lease)
	case ttl != 0:
		return "a time to live of " + ttl.String()
	}
	return "no expiry"
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// many is a number with its noun.
func many(n any, one, more string) string {
	s := fmt.Sprint(n)
	if s == "1" {
		return "1 " + one
	}
	return thousands(s) + " " + more
}

// part is some of a text: characters as they are, or one that would not be seen, or would
// change how others are seen, as an escape.
type part struct {
	Text    string
	Escaped bool
}

func parts(s string) (list []part) {
	plain := 0
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && n == 1 || !unicode.IsPrint(r) {
			if plain < i {
				list = append(list, part{s[plain:i], false})
			}
			quoted := strconv.Quote(s[i : i+n])
			list = append(list, part{quoted[1 : len(quoted)-1], true})
			plain = i + n
		}
		i += n
	}
	if plain < len(s) {
		list = append(list, part{s[plain:], false})
	}
	return list
}

// flat is a text for places that have no markup, such as titles.
func flat(s string) string {
	var b strings.Builder
	for _, p := range parts(s) {
		b.WriteString(p.Text)
	}
	return b.String()
}

// count is a number with its thousands apart.
func count(n int64) string { return thousands(strconv.FormatInt(n, 10)) }

func thousands(s string) string {
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "\u2009" + s[i:]
	}
	return s
}

// size is a number of bytes.
func size[N int | int64 | uint64](n N) string {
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

// span is a time that passes, in its two greatest units.
func span(d time.Duration) string {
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
