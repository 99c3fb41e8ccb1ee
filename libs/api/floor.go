package api

// These headers carry the id floor, an opaque value that a client gets from the leader and sends back with its writes. The store
// remembers the message ids of writes for a limited time. With the floor, it can refuse a copy of a write that arrives after it
// may have forgotten the write's id, so that no write is applied twice. See RETRIES.md.
const (
	// HeaderRequestFloor is a request header of writes. Its value is the last HeaderFloor that the client had received before the
	// write's first attempt, or NoIDFloor.
	HeaderRequestFloor = "Request-Id-Floor"
	// HeaderFloor is a reply header with the leader's current id floor. It is set if that floor differs from the request's
	// HeaderRequestFloor. Its value is opaque.
	HeaderFloor = "Kv-Id-Floor"
	// HeaderFloorExpired is set on a timeout error if the attempt had no effect because its HeaderRequestFloor was too old. The
	// header's value is the leader's time in Unix milliseconds.
	HeaderFloorExpired = "Kv-Id-Floor-Expired"

	// NoIDFloor is the value of HeaderRequestFloor for a client that has not received a HeaderFloor yet.
	NoIDFloor = "none"
)
