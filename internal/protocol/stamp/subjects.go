package stamp

// Nodes ask their leader on these subjects, in the client bus's internal account. That is the path of their clients'
// requests and events, and it may work while the peer bus does not.
const (
	// SubjectFloor asks for the floor, and for the epoch of the users.
	SubjectFloor = "leader.floor"
	// SubjectUsers asks for the users and roles.
	SubjectUsers = "leader.users"
	// ViaFanOut is a prefix for those subjects that asks a fan-out to relay the request, for a node without a route to the
	// leader.
	ViaFanOut = "relay."
)
