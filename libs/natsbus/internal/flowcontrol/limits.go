package flowcontrol

const (
	// 1/ReservedPart of a server's connections is a reserve: see Owners.Admit.
	ReservedPart = 9
	// The first freeInboxes inboxes of a connection do not count toward its owner's share. A subject counts as one more inbox for
	// every inboxBytes of its length.
	freeInboxes = 64
	inboxBytes  = 256
)
