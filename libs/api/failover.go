package api

// SelfFailover at the end of a NATS connection's name says that the client chooses its node
// itself. A partitioned node sends such a client lame duck notifications, and does not
// disconnect it. See docs/reference/failover.md.
const SelfFailover = "(self-failover)"
