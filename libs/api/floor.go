package api

// These headers carry the id floor. It lets the store refuse a copy of a write that arrives after the store may have forgotten
// the write's message id, so that no write is applied twice. See RETRIES.md.
const (
	// HeaderRequestFloor is a request header of writes. Its value is the last HeaderFloor that the client had received before the
	// write's first attempt, or NoIDFloor.
	HeaderRequestFloor = "Request-Id-Floor"
	// HeaderFloor is a reply header with the leader's current floor, if that differs from the request's. Its value is opaque.
	HeaderFloor = "Kv-Id-Floor"
	// HeaderFloorExpired is set on a timeout error if the attempt had no effect because its floor was too old. Its value is the
	// leader's time in Unix milliseconds.
	HeaderFloorExpired = "Kv-Id-Floor-Expired"

	// NoIDFloor is the HeaderRequestFloor of a client that has not received a floor yet.
	NoIDFloor = "none"
)
