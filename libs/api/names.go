package api

import "strings"

// Request subjects. Those ending in a dot are followed by a key or, for
// SubjectList, SubjectHistory and SubjectSync, optionally by a prefix.
const (
	SubjectGet         = "kv.get."
	SubjectPut         = "kv.put."
	SubjectDelete      = "kv.delete."
	SubjectList        = "kv.list"
	SubjectHistory     = "kv.history"
	SubjectSync        = "kv.sync"
	SubjectRange       = "kv.range"
	SubjectTxn         = "kv.txn"
	SubjectDeleteRange = "kv.delete-range"
	SubjectCompact     = "kv.compact"
	SubjectStatus      = "kv.admin.status"
	SubjectMoveLeader  = "kv.admin.move-leader"
	SubjectBackup      = "kv.admin.backup"
	// SubjectDefragment is followed by the name of a node.
	SubjectDefragment = "kv.admin.defragment."

	// The subjects of connected clients. Etcd gateways report theirs on SubjectGateway.
	SubjectClients    = "kv.admin.clients"
	SubjectDisconnect = "kv.admin.disconnect"
	SubjectGateway    = "kv.admin.gateway"

	// The subjects of earlier versions, and of the rules that retain them.
	SubjectVersions       = "kv.versions"
	SubjectRangeAt        = "kv.range-at"
	SubjectRetentionList  = "kv.retention.list"
	SubjectRetentionSet   = "kv.retention.set"
	SubjectRetentionPurge = "kv.retention.purge"

	// The subjects of changes to the members, and of their list.
	SubjectMemberList    = "kv.cluster.list"
	SubjectMemberAdd     = "kv.cluster.add"
	SubjectMemberRemove  = "kv.cluster.remove"
	SubjectMemberPromote = "kv.cluster.promote"
	SubjectMemberUpdate  = "kv.cluster.update"

	// The subjects of users and roles.
	SubjectAuthStatus = "kv.auth.status"
	SubjectAuthList   = "kv.auth.list"
	SubjectAuthChange = "kv.auth.change"
	SubjectLogin      = "kv.auth.login"

	// SubjectBatch takes several requests in one message, SubjectBatchLeader those
	// that the leader answers.
	SubjectBatch       = "kv.batch"
	SubjectBatchLeader = "kv.batch.leader"

	// SubjectFeed is a long poll for committed events, answered by any node;
	// SubjectFeedLeader is answered by the leader alone, which knows them first.
	SubjectFeed       = "kv.feed"
	SubjectFeedLeader = "kv.feed.leader"

	SubjectLeaseGrant     = "kv.lease.grant"
	SubjectLeaseRevoke    = "kv.lease.revoke"
	SubjectLeaseKeepAlive = "kv.lease.keepalive"
	SubjectLeaseInfo      = "kv.lease.info"
	SubjectLeaseList      = "kv.lease.list"
	// SubjectLock and SubjectUnlock are followed by the lock's name, as tokens.
	SubjectLock   = "kv.lock."
	SubjectUnlock = "kv.unlock."
	// The subjects of elections; the name is in the body.
	SubjectCampaign = "kv.elect.campaign"
	SubjectProclaim = "kv.elect.proclaim"
	SubjectLeader   = "kv.elect.leader"
	SubjectObserve  = "kv.elect.observe"
	SubjectResign   = "kv.elect.resign"
)

// Subjects that the fan-out publishes on.
const (
	// SubjectWatch is followed by the key: one message for each event.
	SubjectWatch = "kvwatch."
	// SubjectTailUnder is followed by a prefix: its last position, coalesced.
	SubjectTailUnder = "kvtail.under."
	// SubjectTailRoot is the tail of the whole store, the prefix of no segment.
	SubjectTailRoot = "kvtail.under"
	// SubjectTailKey is followed by a key: its last position, coalesced.
	SubjectTailKey = "kvtail.key."
	// SubjectProgress carries the position published through, every 250 ms.
	SubjectProgress = "kvprogress"
)

// Request headers.
const (
	HeaderIfRevision  = "Kv-If-Revision"
	HeaderPrev        = "Kv-Prev"
	HeaderAdd         = "Kv-Add"
	HeaderBound       = "Kv-Bound"
	HeaderAtRevision  = "Kv-Revision"
	HeaderConsistency = "Kv-Consistency"
	HeaderMinRevision = "Kv-Min-Revision"
	HeaderMsgID       = "Nats-Msg-Id"
	HeaderContentType = "Content-Type"
	// HeaderTimeout is how long the client waits for the answer, from the request's
	// arrival on.
	HeaderTimeout = "Request-Timeout"
	// HeaderSender names the connection for which a proxy sends the request. It counts while
	// authentication is disabled.
	HeaderSender = "Request-Sender"
	// HeaderOrdered is "true" on a write whose order a node of 0.10.0 must keep across a change of
	// the leader. Later releases keep the order of all writes, and ignore it.
	HeaderOrdered = "Request-Ordered"
	// HeaderToken is the token of the user for whom a gateway asks.
	HeaderToken = "Kv-Token"
)

// Reply and event headers.
const (
	HeaderRevision       = "Kv-Revision"
	HeaderCreateRevision = "Kv-Create-Revision"
	HeaderModRevision    = "Kv-Mod-Revision"
	HeaderVersion        = "Kv-Version"
	HeaderLease          = "Kv-Lease"
	HeaderTTL            = "Kv-Ttl"
	HeaderExpired        = "Kv-Expired"
	HeaderNode           = "Kv-Node"
	HeaderTerm           = "Kv-Term"
	HeaderDeleted        = "Kv-Deleted"
	HeaderDuplicate      = "Kv-Duplicate"
	HeaderCompacted      = "Kv-Compacted"
	HeaderError          = "Kv-Error"
	// HeaderRetryAfter is the duration after which a refused request may succeed.
	HeaderRetryAfter = "Kv-Retry-After"
	// HeaderClusterUID identifies the store that a message's revisions belong to.
	HeaderClusterUID = "Kv-Cluster-Uid"
	// The error headers of the NATS services convention.
	HeaderServiceError     = "Nats-Service-Error"
	HeaderServiceErrorCode = "Nats-Service-Error-Code"

	HeaderEvent = "Kv-Event" // put or delete
	HeaderSub   = "Kv-Sub"
	HeaderEpoch = "Kv-Epoch"
	HeaderSince = "Kv-Since"
	HeaderKey   = "Kv-Key" // the key, where the subject cannot carry it
	// HeaderThrough, on kvprogress and tails, is the position they speak of.
	HeaderThrough = "Kv-Through"
	// HeaderSequence numbers kvprogress messages within an epoch.
	HeaderSequence = "Kv-Sequence"
)

// Values of headers.
const (
	ConsistencyLinearizable = "linearizable"
	ConsistencySerializable = "serializable"
	ContentJSON             = "application/json"
	ContentProtobuf         = "application/protobuf"
	EventPut                = "put"
	EventDelete             = "delete"
	// NoClusterUID is the HeaderClusterUID of a server that knows no UID yet.
	NoClusterUID = "none"
)

// States of a node, in its status.
const (
	StateWhole = "whole"
	// StateRebuilding: it copies the data of the others anew, and gives no vote
	// until it has.
	StateRebuilding = "rebuilding"
	// StateDamaged: it answers nothing but its status.
	StateDamaged = "damaged"
)

// CheckNodeName refuses a name that no node can have: it is a token of a subject.
func CheckNodeName(name string) error {
	if name == "" || strings.ContainsAny(name, " .*>\t\r\n") {
		return Errorf(KindBadRequest, "invalid node name %q: it must not be empty or contain spaces, dots, * or >", name)
	}
	return nil
}
