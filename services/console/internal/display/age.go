package display

import "time"

// Ago says how long ago a change was made, or nothing if it has no time.
func Ago(t time.Time) string {
	switch passed := time.Since(t); {
	case t.IsZero():
		return ""
	case passed <= -time.Minute:
		return "in the future"
	case passed < 2*time.Second:
		return "just now"
	}
	return Since(t) + " ago"
}

// Since formats the time that has passed since t, in whole seconds.
func Since(t time.Time) string { return Span(max(time.Since(t), time.Second).Truncate(time.Second)) }

// Time formats a time in its zone, in a form that the console's fields and the command line accept.
func Time(t time.Time) string { return t.Format("2006-01-02 15:04:05 -07:00") }
