// Package auth decides what users may do. The same rules apply to NATS clients and etcd clients, to writes and reads, on every
// node.
//
//   - State is the users and roles, which are part of the replicated state. Only log entries change it: see Change.
//   - Needs lists the permissions that a request requires, regardless of the state. A request of an unknown type requires the
//     role root.
//   - View checks those needs against a State. A View is immutable, so a client's command is checked against the state to which
//     it is applied, and a read against the snapshot that it reads. Neither can use a permission that this state has revoked,
//     even if the request was already in flight. The snapshot of a serializable read may be older than the revocation.
//
// # Principals
//
// A principal identifies the sender of a request. It is a string: the id of a user, which is never reused, or one of the
// constants below. It comes from the connection on which the request arrived, or from a token that a gateway passes on, and never
// from anything else that a client sends.
package auth

// The principals that are not users.
const (
	// Anonymous is a client that has not logged in. It may do everything while authentication is disabled.
	Anonymous = ""
	// System is the nodes themselves, and any client that proves that it knows the cluster secret. It may do everything, since
	// the secret would also let it join as a node.
	System = "system"
	// Gateway is a program that passes on the requests of users, together with their tokens. A View gives this principal no
	// permissions. The node's server lets a gateway make a few requests on its own behalf, such as reading the feed of events,
	// logging users in and asking for the status.
	Gateway = "gateway"
)

// Root is the name of the role that may do everything, and of the user who must have that role.
const Root = "root"

// BackupRole lets a user who may read all keys take backups. Reading all keys is not enough, because a backup also has the
// password hashes. BackupRole is an ordinary role that an operator creates. Its name begins with "kvorum:" so that no existing
// role gains this right by accident.
const BackupRole = "kvorum:backup"
