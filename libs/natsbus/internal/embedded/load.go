package embedded

// Load is how busy a server of a bus is. What it counts, it counts since it started.
type Load struct {
	Connections, Routes, Subscriptions int
	// PendingBytes wait to be sent to other servers.
	PendingBytes int
	// Received and Sent are messages, those of other servers too.
	Received, Sent, ReceivedBytes, SentBytes int64
	// SlowConsumers is how often a connection did not take its messages in time.
	SlowConsumers int64
}

// Load reads the server's counters.
func (e *Server) Load() (l Load) {
	if v, err := e.NATS.Varz(nil); err == nil { // it never fails
		l = Load{
			Connections: v.Connections, Routes: v.Remotes, Subscriptions: int(v.Subscriptions), SlowConsumers: v.SlowConsumers,
			Received: v.InMsgs, Sent: v.OutMsgs, ReceivedBytes: v.InBytes, SentBytes: v.OutBytes,
		}
	}
	if all, err := e.NATS.Routez(nil); err == nil {
		for _, r := range all.Routes {
			l.PendingBytes += r.Pending
		}
	}
	return l
}
