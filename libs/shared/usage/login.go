package usage

// LoginDeferred is the start of the NATS error message with which a node closes a connection whose login it cannot check now. The
// cause follows in the message. Stock NATS clients keep reconnecting, because this is not an authorization error.
const LoginDeferred = "cannot check the login now: "
