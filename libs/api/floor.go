package api

// These headers keep a write from applying twice, however late a copy of it arrives: see RETRIES.md.
const (
	// HeaderRequestFloor of a write is the last HeaderFloor that its client had before the first attempt, or NoIDFloor.
	HeaderRequestFloor = "Request-Id-Floor"
	// HeaderFloor is in the reply to such a write if the leader has another floor by now. Its value is opaque.
	HeaderFloor = "Kv-Id-Floor"
	// HeaderFloorExpired marks the timeout of an attempt that had no effect, because its floor was too old. Its value
	// is the leader's time in Unix milliseconds.
	HeaderFloorExpired = "Kv-Id-Floor-Expired"

	// NoIDFloor is the HeaderRequestFloor of a client that has not received a floor yet.
	NoIDFloor = "none"
)
