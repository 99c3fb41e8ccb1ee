package usage

// LoginDeferred begins the NATS error with which a node closes a connection whose login it cannot
// check now. The cause follows. Stock clients keep reconnecting, because it is not an authorization error.
const LoginDeferred = "cannot check the login now: "
