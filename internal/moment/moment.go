// Package moment parses the revisions and times that users type on command lines.
package moment

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Forms describes the accepted times, for help texts and errors.
const Forms = `2026-12-25T14:00:00Z, "2026-12-25 14:00" (local time) or "10m ago"`

// Moment is a revision or a time.
type Moment struct {
	Revision int64
	Time     time.Time
	// Implied means that the text did not give the time in full: it was local or relative.
	Implied bool
}

// Parse reads a revision, or a time as ParseTime does.
func Parse(text string, now time.Time) (Moment, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err == nil && n >= 1:
		return Moment{Revision: n}, nil
	case err == nil, errors.Is(err, strconv.ErrRange):
		return Moment{}, fmt.Errorf("%q is not a revision: want a number of at least 1", text)
	}
	m, err := ParseTime(text, now)
	if errors.Is(err, errNoTime) {
		err = fmt.Errorf("%q is neither a revision nor a time such as %s", text, Forms)
	}
	return m, err
}

var errNoTime = errors.New("is not a time")

// ParseTime reads RFC 3339, a date and time in the zone of now, or a duration before now. It
// refuses a local time that a change of the zone's offset skips or repeats.
func ParseTime(text string, now time.Time) (Moment, error) {
	m, err := parseTime(strings.ToUpper(strings.TrimSpace(text)), now)
	switch {
	case errors.Is(err, errNoTime):
		return Moment{}, fmt.Errorf("%q %w such as %s", text, err, Forms)
	case err != nil:
		return Moment{}, fmt.Errorf("%q %w", text, err)
	case !m.Time.After(time.Unix(0, 0)) || m.Time.After(time.Unix(0, math.MaxInt64)):
		return Moment{}, fmt.Errorf("%q is not between 1970 and 2262", text)
	}
	return m, nil
}

func parseTime(text string, now time.Time) (Moment, error) {
	if length, ok := strings.CutSuffix(text, "AGO"); ok {
		d, err := ParseDuration(strings.ToLower(strings.TrimSpace(length)))
		if err != nil {
			return Moment{}, errNoTime
		}
		return Moment{Time: now.Add(-d), Implied: true}, nil
	}
	if n := len(time.DateOnly); len(text) > n && text[n] == ' ' {
		text = text[:n] + "T" + text[n+1:]
	}
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		for _, zone := range []string{"Z07:00", " Z07:00", " -0700", " UTC"} {
			if t, err := time.Parse(layout+zone, text); err == nil {
				return Moment{Time: t}, nil
			}
		}
		if wall, err := time.Parse(layout, text); err == nil {
			return local(wall, now.Location())
		}
	}
	if wall, err := time.Parse(time.DateOnly, text); err == nil {
		return local(wall, now.Location())
	}
	return Moment{}, errNoTime
}

// local finds the instant at which the clocks of a zone showed wall, which is given in UTC.
func local(wall time.Time, zone *time.Location) (Moment, error) {
	var found []time.Time
	for _, days := range []int{-1, 0, 1} {
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := t.Zone(); actual == offset && !slices.ContainsFunc(found, t.Equal) {
			found = append(found, t)
		}
	}
	switch len(found) {
	case 0:
		return Moment{}, errors.New("does not exist in the local time zone, because the clocks were set forward: give a time with an offset")
	case 1:
		return Moment{Time: found[0], Implied: true}, nil
	}
	return Moment{}, fmt.Errorf("is ambiguous, because the clocks were set back: give %s or %s", found[0].Format(time.RFC3339), found[1].Format(time.RFC3339))
}

// String formats a revision, or a time with its zone.
func (m Moment) String() string {
	if m.Time.IsZero() {
		return fmt.Sprint("revision ", m.Revision)
	}
	return m.Time.Format("2006-01-02 15:04:05 -0700 MST")
}

var weeksAndDays = regexp.MustCompile(`^(?:(\d{1,4})w)?(?:(\d{1,5})d)?(\d.*)?$`)

// ParseDuration is time.ParseDuration without signs, and with leading weeks (w) and days of
// 24 hours (d), as in 1w2d12h.
func ParseDuration(text string) (time.Duration, error) {
	bad := fmt.Errorf("%q is not a duration such as 90m, 12h, 30d or 2w", text)
	parts := weeksAndDays.FindStringSubmatch(text)
	if parts == nil || text == "" {
		return 0, bad
	}
	weeks, _ := strconv.Atoi(parts[1]) // 0 if absent
	days, _ := strconv.Atoi(parts[2])
	d, err := time.ParseDuration(fmt.Sprintf("%dh%s", 24*(7*weeks+days), parts[3]))
	if text == "0" {
		return 0, nil
	} else if err != nil {
		return 0, bad
	}
	return d, nil
}

// FormatDuration is the inverse of ParseDuration. It uses days where they are whole.
func FormatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	if d > 0 && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return d.String()
}
