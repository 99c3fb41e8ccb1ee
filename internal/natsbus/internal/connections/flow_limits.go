package connections

const (
	// The last 1/ReservedPart of a server's connection limit is reserved for owners that have few connections: see Owners.Admit.
	ReservedPart = 9
	// The first freeInboxes inbox subscriptions of a connection do not count toward the limit of its user or program (see Owner).
	// A subject counts as one more inbox for every inboxBytes of its length.
	freeInboxes = 64
	inboxBytes  = 256
)
