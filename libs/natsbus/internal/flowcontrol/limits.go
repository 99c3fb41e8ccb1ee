package flowcontrol

const (
	// One in ReservedPart of a server's connections belongs to the reserve: see Owners.Admit.
	ReservedPart = 9
	// Each connection has freeInboxes besides its owner's share. A subject counts once more for every inboxBytes.
	freeInboxes = 64
	inboxBytes  = 256
)
