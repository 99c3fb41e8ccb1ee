package input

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

// MomentForms describes the accepted times, for help texts and errors.
const MomentForms = `2026-12-25T14:00:00Z, "2026-12-25 14:00" (local time), "yesterday 14:00" or "2 hours ago"`

// Moment is a revision or a time.
type Moment struct {
	Revision int64
	// Time is the last instant that the text stands for, and Start the first. They differ for a time to the second, which stands for
	// that whole second, because that is how pages and commands print the time of a change. A second that has not ended lasts
	// until now.
	Time, Start time.Time
	// Implied means that the text did not give the time in full: it was local or relative.
	Implied bool
}

// ParseMoment reads a revision, or a time as ParseTime does.
func ParseMoment(text string, now time.Time) (Moment, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err == nil && n >= 1:
		return Moment{Revision: n}, nil
	case err == nil, errors.Is(err, strconv.ErrRange):
		return Moment{}, fmt.Errorf("%q is not a revision: want a number of at least 1", text)
	}
	m, err := ParseTime(text, now)
	if errors.Is(err, errNoTime) {
		err = fmt.Errorf("%q is neither a revision nor a time such as %s", text, MomentForms)
	}
	return m, err
}

var errNoTime = errors.New("is not a time")

// ParseTime reads RFC 3339, a date and time in the zone of now, or a duration before now.
// "today" and "yesterday" stand for their dates, so without a time of day they mean midnight. It
// refuses a local time that a change of the zone's offset skips or repeats.
func ParseTime(text string, now time.Time) (Moment, error) {
	m, err := parseTime(strings.ToUpper(strings.Join(strings.Fields(text), " ")), now)
	switch {
	case errors.Is(err, errNoTime):
		return Moment{}, fmt.Errorf("%q %w such as %s", text, err, MomentForms)
	case err != nil:
		return Moment{}, fmt.Errorf("%q %w", text, err)
	case !m.Start.After(time.Unix(0, 0)) || m.Time.After(time.Unix(0, math.MaxInt64)):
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
		return Moment{Time: now.Add(-d), Start: now.Add(-d), Implied: true}, nil
	}
	if text == "NOW" {
		return Moment{Time: now, Start: now, Implied: true}, nil
	}
	dated := withDate(text, now)
	m, err := parseDateTime(dated, now)
	m.Start, m.Implied = m.Time, m.Implied || dated != text
	if wholeSecond.MatchString(dated) {
		m.Time = m.Start.Add(time.Second - time.Nanosecond)
		if !m.Start.After(now) && m.Time.After(now) {
			m.Time = now.In(m.Start.Location())
		}
	}
	return m, err
}

// wholeSecond matches a date and a time with seconds, but without a fraction.
var wholeSecond = regexp.MustCompile(`^[\d-]+[T ]\d+:\d+:\d+($|[^\d.,])`)

// withDate replaces a leading TODAY or YESTERDAY with its date.
func withDate(text string, now time.Time) string {
	word, _, _ := strings.Cut(text, " ")
	daysBefore, found := map[string]int{"TODAY": 0, "YESTERDAY": 1}[word]
	if !found {
		return text
	}
	date := time.Date(now.Year(), now.Month(), now.Day()-daysBefore, 0, 0, 0, 0, time.UTC)
	return date.Format(time.DateOnly) + strings.Replace(text[len(word):], " AT ", " ", 1)
}

func parseDateTime(text string, now time.Time) (Moment, error) {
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
			return localTime(wall, now.Location())
		}
	}
	if wall, err := time.Parse(time.DateOnly, text); err == nil {
		return localTime(wall, now.Location())
	}
	return Moment{}, errNoTime
}

// localTime returns the instant at which the clocks of a zone showed the date and time of wall. The zone of wall must be UTC.
func localTime(wall time.Time, zone *time.Location) (Moment, error) {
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
