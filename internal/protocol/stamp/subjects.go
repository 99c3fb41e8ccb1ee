package stamp

// Nodes send requests to their leader on these subjects, in the client bus's internal NATS account. The client bus also carries
// the requests and events of their clients, and may work while the peer bus, which carries Raft's messages, does not.
const (
	// SubjectFloor asks the leader for the id floor (see Stamp.Floor), and for the epoch of the users and roles.
	SubjectFloor = "leader.floor"
	// SubjectUsers asks for the users and roles.
	SubjectUsers = "leader.users"
	// ViaFanOut is a prefix for SubjectFloor and SubjectUsers that asks a fan-out to relay the request. It is for a node that has
	// no NATS route to the leader.
	ViaFanOut = "relay."
)
