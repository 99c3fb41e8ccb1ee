package fanout

// ViewOf returns the events that a log has in memory.
func ViewOf(l *Log) *View { return l.window.view() }
