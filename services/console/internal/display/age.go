package console

import "time"

// ago says how long ago a change was made, or nothing if it has no time.
func ago(t time.Time) string {
	switch passed := time.Since(t); {
	case t.IsZero():
		return ""
	case passed <= -time.Minute:
		return "in the future"
	case passed < 2*time.Second:
		return "just now"
	}
	return since(t) + " ago"
}

// since is the time that has passed since t, in whole seconds.
func since(t time.Time) string { return span(max(time.Since(t), time.Second).Truncate(time.Second)) }
