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
