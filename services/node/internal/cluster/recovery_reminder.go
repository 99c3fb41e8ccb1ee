package cluster

import (
	"log/slog"
	"time"
)

const (
	// reminderPatience is how long a problem must last before advice about it is logged. It is longer than an election.
	reminderPatience = 5 * time.Second
	// reminderEvery is how often the advice is repeated, so that it stays near the end of the log.
	reminderEvery = time.Minute
)

// Reminder logs advice for as long as it applies. The zero value is ready for use.
type Reminder struct{ due time.Time }

// Observe is called regularly with the advice that applies now, or "" for none, and logs the advice when it is due.
func (r *Reminder) Observe(log *slog.Logger, now time.Time, advice string) {
	switch {
	case advice == "":
		r.due = time.Time{}
	case r.due.IsZero():
		r.due = now.Add(reminderPatience)
	case !now.Before(r.due):
		r.due = now.Add(reminderEvery)
		log.Warn(advice)
	}
}
