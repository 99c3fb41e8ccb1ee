package usage

// LoginDeferred is the start of the NATS error message with which a node closes a connection whose login it cannot check now. The
// cause follows in the message. Stock NATS clients keep reconnecting, because this is not an authorization error.
const LoginDeferred = "cannot check the login now: "

// ProtectedMode is the start of the message with which a node or gateway refuses a client on another machine while authentication
// is disabled. The ways out follow in the message.
const ProtectedMode = "protected mode: "

// ProtectedModeSuffix ends that message on a NATS connection.
const ProtectedModeSuffix = " (authorization violation)"
