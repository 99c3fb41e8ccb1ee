package api

// Bounds of a request. Past one, the answer is the named error and nothing has
// changed.
const (
	// MaxKeyBytes bounds a key: bad_key. Empty keys are bad_key as well.
	MaxKeyBytes = 4096
	// MaxRequestBytes bounds the keys and values of one write together:
	// too_large. etcd's default --max-request-bytes. Nodes raise it with that
	// flag, up to RequestBytesCeiling.
	MaxRequestBytes     = 1536 << 10
	RequestBytesCeiling = 12 << 20
	// MaxTxnOps bounds max(compares, then, else) of a transaction, nested ones
	// sharing what their level left: too_many_ops. Nodes raise it with
	// --max-txn-ops, up to TxnOpsCeiling. It always bounds the depth of nesting.
	MaxTxnOps     = 128
	TxnOpsCeiling = 10_000
	// MaxMsgIDBytes bounds Nats-Msg-Id: bad_request.
	MaxMsgIDBytes = 256
	// MaxPayloadBytes is the bus's max_payload, so that MaxRequestBytes of
	// value fits in any form.
	MaxPayloadBytes = 8 << 20
	// PayloadBytesCeiling bounds a reply with values above MaxRequestBytes. An event
	// can have two of RequestBytesCeiling.
	PayloadBytesCeiling = 32 << 20
	// MaxAnswerBytes is where a read's page ends and where the results of a
	// transaction are omitted.
	MaxAnswerBytes = 4 << 20
	// MaxSubjectKeyBytes and MaxSubjectTokens bound the key part of a subject:
	// bad_key. Longer and deeper keys go through the payload forms.
	MaxSubjectKeyBytes = 1024
	MaxSubjectTokens   = 16
	// A lease's time to live, and a key's own: bad_request.
	MinLeaseMillis = 500
	MaxLeaseMillis = 9_000_000_000_000
	MinTTLMillis   = 100
	// MaxLeaseKeys bounds the keys of one lease: too_large. From cluster version 7 on, a lease
	// that has so many still takes keys of up to MaxLargeLeaseKeyBytes, until it has MaxLargeLeaseKeys.
	MaxLeaseKeys          = 100_000
	MaxLargeLeaseKeys     = 1_000_000
	MaxLargeLeaseKeyBytes = 256
	// MaxKeepAliveIDs bounds the leases of one keep-alive: too_large.
	MaxKeepAliveIDs = 1000
	// MaxBatchParts bounds the requests of one batch: too_large.
	MaxBatchParts = 256
	// MaxListElements bounds the elements in the lists of one message, and MaxRequestElements those
	// of a whole request, before it is decoded: too_large, or too_many_ops for a transaction.
	MaxListElements    = 32_768
	MaxRequestElements = 262_144
	// MaxSyncRanges bounds the ranges of one kv.sync: too_large.
	MaxSyncRanges = 1024
	// MaxWaitMillis bounds how long a lock, a campaign, an observer or a feed
	// waits in one request: bad_request.
	MaxWaitMillis = 60_000
	// MaxAuthChanges bounds the changes of users and roles in one request, MaxUsers and
	// MaxRoles how many there are, MaxRolePermissions the ranges of one role, and
	// MaxUserNameBytes a name: too_large. MaxPasswordBytes is what bcrypt looks at:
	// bad_request.
	MaxAuthChanges     = 128
	MaxUsers           = 10_000
	MaxRoles           = 10_000
	MaxRolePermissions = 1_000
	MaxUserNameBytes   = 256
	MaxPasswordBytes   = 72
	// MaxTokenBytes bounds the token that a client presents, in every API: unauthenticated.
	MaxTokenBytes = 16_384
	// MaxDeleteKeys bounds the keys of one delete-range below cluster version 6: too_large.
	MaxDeleteKeys = 100_000
	// MaxLargeDeleteKeys and MaxLargeDeleteBytes bound the keys that one request deletes from
	// then on. Values do not count: too_large.
	MaxLargeDeleteKeys  = 10_000_000
	MaxLargeDeleteBytes = 512 << 20
)

// The window of Nats-Msg-Id: the most recent so many ids, within so many bytes,
// are remembered.
const (
	// DedupMinMillis is how long an id is remembered at least, from cluster version 6 on.
	DedupMinMillis = 15_000

	DedupWindowIDs   = 262_144
	DedupWindowBytes = 64 << 20
	// DedupResultBytes is the largest answer kept to be given again; a larger
	// one is answered with its revision and Kv-Duplicate only.
	DedupResultBytes = 4096
)
