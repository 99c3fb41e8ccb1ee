package embedded

// Load describes how busy a bus's NATS server is. Its counters start when the server starts.
type Load struct {
	Connections, Routes, Subscriptions int
	// PendingBytes is the data that is queued for other servers.
	PendingBytes int
	// These count messages and their bytes, including the traffic on routes.
	Received, Sent, ReceivedBytes, SentBytes int64
	// SlowConsumers counts how often a connection did not read its messages in time.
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
