package manual

import (
	"regexp"
	"strings"
	"testing"
)

// mask replaces a part of the output that differs from run to run.
type mask struct {
	pattern     *regexp.Regexp
	replacement string
}

func newMask(pattern, replacement string) mask {
	return mask{regexp.MustCompile("(?m)" + pattern), replacement}
}

// commonMasks apply in order, both to the page and to what was printed.
var commonMasks = []mask{
	newMask("\x1b\\[[0-9;]*m", ""),
	newMask("^.*\r\x1b\\[K", ""), // progress that was overwritten
	newMask(`[ \t]+`, " "),
	newMask(`^ | $`, ""),
	newMask(`^\n`, ""),
	// Whether these notices appear depends on timing.
	newMask(`^kvorum: (no response yet from|the cluster has no leader: waiting|still waiting: \d+ of|(Warning|Degraded|Unavailable):|waiting for \S+ held by) .*\n`, ""),
	newMask(`^kvorum: .*(not applied this change yet|watch fan-out).*\n`, ""),
	newMask(`\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d| UTC)?)?`, "TIME"),
	newMask(`\b[0-9a-f]{16,}\b`, "ID"),
	newMask(`\b\d+(\.\d+)? ?(B|[kKMGT]i?B)\b`, "SIZE"),
	newMask(`\b(\d+[hm])*\d+(\.\d+)? ?(µs|ms|s)\b`, "DURATION"),
	newMask(`\b\d{13,14}\b`, "1000000000000"), // a restore takes its revision from the clock
	newMask(`\bpid \d+`, "PID"),
	// In kvorum status, the election decides the roles, terms and log indexes.
	newMask(`^(node-\d) (?:leader|follower) (true|false) \d+ (\d+ \d+) \d+ \d+ \d+ `, "$1 VOTER $2 $3 "),
	newMask(`^(node-\d) (?:leader|follower) (true|false) \d+ (\d+ SIZE)`, "$1 VOTER $2 $3"),
}

// matches reports whether a command printed what the page shows.
func matches(shown, printed string, extra []mask) bool {
	for _, masks := range [][]mask{commonMasks, extra} {
		for _, m := range masks {
			shown = m.pattern.ReplaceAllString(shown, m.replacement)
			printed = m.pattern.ReplaceAllString(printed, m.replacement)
		}
	}
	var pattern strings.Builder
	for line := range strings.Lines(shown) {
		start, isCut := strings.CutSuffix(line, "...\n")
		switch {
		case !isCut:
			pattern.WriteString(regexp.QuoteMeta(line))
		case start == "":
			pattern.WriteString(`(.*\n)*`)
		default:
			pattern.WriteString(regexp.QuoteMeta(strings.TrimSpace(start)) + `.*\n`)
		}
	}
	return regexp.MustCompile("^" + pattern.String() + "$").MatchString(printed)
}

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		shown, printed string
		want           bool
	}{
		{"2  put  /a  1\n", "2 put /a 1\n", true},
		{"2 put /a 1\n", "3 put /a 1\n", false},
		{"10.0.0.6\n", "10a0b0c6\n", false},
		{"", "an error\n", false},
		{"a\n", "a\nb\n", false},
		{"a\n...\nd\n", "a\nb\nc\nd\n", true},
		{"a\n...\nd\n", "a\nb\nc\n", false},
		{"a ...\n", "a b c\n", true},
		{"a ...\n", "a b\nc\n", false},
		{"2026-12-25 14:00:00 00000000000f7f3a 1.5 KiB\n", "2027-01-01 09:10:11 1234567890abcdef 900 B\n", true},
		{"node-1 leader true 2 5 0 9 9 7 -\n", "node-1 follower true 3 5 0 11 11 0 -\n", true},
		{"node-1 leader true 2 5 0 9 9 7 -\n", "node-1 leader false 2 5 0 9 9 7 -\n", false},
		{"node-1 leader true 2 5 0 9 9 7 -\n", "node-1 leader true 2 4 0 9 9 7 -\n", false},
	} {
		if got := matches(c.shown, c.printed, nil); got != c.want {
			t.Errorf("matches(%q, %q) = %v", c.shown, c.printed, got)
		}
	}
}
