package input

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func nowIn(t testing.TB, zone string) time.Time {
	t.Helper()
	loc, err := time.LoadLocation(zone)
	must.OK(t, err)
	return time.Date(2026, 12, 26, 12, 0, 0, 0, loc)
}

func TestParseMoment(t *testing.T) {
	now := nowIn(t, "Europe/Berlin")
	for text, want := range map[string]struct {
		utc     string
		implied bool
	}{
		"2026-12-25T14:00:00Z":           {"2026-12-25T14:00:00Z", false},
		"2026-12-25t14:00:00.000000001z": {"2026-12-25T14:00:00.000000001Z", false},
		"2026-12-25 14:00:00+05:30":      {"2026-12-25T08:30:00Z", false},
		"2026-12-25 14:00:00 -0100":      {"2026-12-25T15:00:00Z", false},
		"2026-12-25 14:00 UTC":           {"2026-12-25T14:00:00Z", false},
		"2026-12-25 14:00":               {"2026-12-25T13:00:00Z", true},
		"2026-07-01T14:00:05":            {"2026-07-01T12:00:05Z", true},
		"2026-12-25":                     {"2026-12-24T23:00:00Z", true},
		"2026-10-25 01:59:59":            {"2026-10-24T23:59:59Z", true},
		"2026-10-25 03:00":               {"2026-10-25T02:00:00Z", true},
		"2026-03-29 03:00":               {"2026-03-29T01:00:00Z", true},
		"2 hours ago":                    {"2026-12-26T09:00:00Z", true},
		"An hour and 5 mins ago":         {"2026-12-26T09:55:00Z", true},
		"1h 05m ago":                     {"2026-12-26T09:55:00Z", true},
		"1.5 days ago":                   {"2026-12-24T23:00:00Z", true},
		"now":                            {"2026-12-26T11:00:00Z", true},
		"yesterday":                      {"2026-12-24T23:00:00Z", true},
		"Yesterday at 9:30":              {"2026-12-25T08:30:00Z", true},
		"today  09:30 UTC":               {"2026-12-26T09:30:00Z", true},
		"10m ago":                        {"2026-12-26T10:50:00Z", true},
		" 1w2d1h30m ago ":                {"2026-12-17T09:30:00Z", true},
	} {
		m, err := ParseMoment(text, now)
		if got := m.Start.UTC().Format(time.RFC3339Nano); err != nil || got != want.utc || m.Implied != want.implied || m.Revision != 0 {
			t.Errorf("%q: %s, %+v, %v; want %+v", text, got, m, err, want)
		}
	}
	if m, err := ParseMoment("120", now); err != nil || m != (Moment{Revision: 120}) {
		t.Errorf("120: %+v, %v", m, err)
	}
}

func TestTimeToTheSecondIncludesThatSecond(t *testing.T) {
	now := nowIn(t, "UTC").Add(300 * time.Millisecond)
	for text, want := range map[string]time.Duration{
		"2026-12-25T14:00:00Z":       time.Second - 1,
		"2026-12-25 14:00:05 +01:00": time.Second - 1,
		"yesterday 9:30:05":          time.Second - 1,
		"2026-12-26 12:00:01":        time.Second - 1,
		"2026-12-26 12:00:00":        300 * time.Millisecond, // the rest of it is in the future
		"2026-12-25T14:00:00.0Z":     0,
		"2026-12-25 14:00:05,25":     0,
		"2026-12-25 14:00+01:00":     0,
		"2026-12-25":                 0,
		"5s ago":                     0,
		"now":                        0,
	} {
		m := must.In(t).Get(ParseMoment(text, now))
		if got := m.Time.Sub(m.Start); got != want {
			t.Errorf("%q lasts %v, want %v", text, got, want)
		}
	}
}

func TestRefused(t *testing.T) {
	for _, c := range []struct{ zone, text, want string }{
		{"Europe/Berlin", "2026-10-25 02:30", "give 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"},
		{"Europe/Berlin", "2026-03-29 02:30", "does not exist"},
		{"Australia/Lord_Howe", "2026-04-05 01:45", "ambiguous"},
		{"Pacific/Apia", "2011-12-30 12:00", "does not exist"},
		{"America/Santiago", "2026-09-06", "does not exist"},
		{"UTC", "0", "at least 1"},
		{"UTC", "99999999999999999999", "at least 1"},
		{"UTC", "", "neither a revision nor a time"},
		{"UTC", "10m", "neither"},
		{"UTC", "ago", "neither"},
		{"UTC", "-10m ago", "neither"},
		{"UTC", "10 ago", "neither"},
		{"UTC", "2 months ago", "neither"},
		{"UTC", "1,5 hours ago", "neither"},
		{"UTC", "200000d 200000d ago", "neither"},
		{"UTC", "yesterday evening", "neither"},
		{"UTC", "2026-02-30 10:00", "neither"},
		{"UTC", "2026-12-25 14:00 CET", "neither"},
		{"UTC", "0001-01-01T00:00:00Z", "between 1970 and 2262"},
		{"UTC", "9999-01-01T00:00:00Z", "between 1970 and 2262"},
		{"UTC", "9999w ago", "between 1970 and 2262"},
	} {
		if m, err := ParseMoment(c.text, nowIn(t, c.zone)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q in %s: %v, %v; want %q", c.text, c.zone, m, err, c.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"12", "2026-12-25 14:00", "2026-12-25T14:00:00.5+01:00", "1w2d3h ago", "30d"} {
		f.Add(seed)
	}
	now := nowIn(f, "Europe/Berlin")
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseDuration(text); err == nil {
			if back, err := ParseDuration(FormatDuration(d)); d < 0 || back != d && d < 99999*24*time.Hour {
				t.Errorf("%q is %v, which comes back as %v, %v", text, d, back, err)
			}
		}
		m, err := ParseMoment(text, now)
		if err == nil && (m.Revision > 0) == (!m.Time.IsZero() && time.Unix(0, m.Time.UnixNano()).Equal(m.Time)) {
			t.Errorf("%q is %+v: want either a revision or a time in nanoseconds", text, m)
		}
	})
}
