package wire

import (
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Operation is something that clients can ask for.
type Operation struct {
	Name string
	// Subjects are those that it is asked on. One that ends in ">" has a key there,
	// or a prefix or the name of a lock.
	Subjects []string
	// Leader: it is answered by the leader, else by any node.
	Leader bool
	// Waits: it may take as long as the client wants to wait, so no others are to
	// wait for it in a batch.
	Waits bool
	// read reads a message: it sets the request's Ask and form.
	read func(*Request, *nats.Msg) (headers, error)
}

var operations = []*Operation{
	{Name: "get", Subjects: []string{api.SubjectGet + ">"}, read: readGet},
	{Name: "list", Subjects: []string{api.SubjectList, api.SubjectList + ".>"}, read: readList},
	{Name: "range", Subjects: []string{api.SubjectRange}, read: readBody[kvpb.RangeRequest]},
	{Name: "feed", Subjects: []string{api.SubjectFeed}, Waits: true, read: readBody[kvpb.FeedRequest]},
	{Name: "batch", Subjects: []string{api.SubjectBatch}, Waits: true, read: readBody[kvpb.Batch]},
	{Name: "batch-leader", Subjects: []string{api.SubjectBatchLeader}, Leader: true, Waits: true, read: readBody[kvpb.Batch]},
	{Name: "put", Subjects: []string{api.SubjectPut + ">"}, Leader: true, read: readPut},
	{Name: "delete", Subjects: []string{api.SubjectDelete + ">"}, Leader: true, read: readDelete},
	{Name: "delete-range", Subjects: []string{api.SubjectDeleteRange}, Leader: true, read: readBody[kvpb.DeleteRangeRequest]},
	{Name: "txn", Subjects: []string{api.SubjectTxn}, Leader: true, read: readBody[kvpb.TxnRequest]},
	{Name: "compact", Subjects: []string{api.SubjectCompact}, Leader: true, read: readBody[kvpb.CompactRequest]},
	{Name: "versions", Subjects: []string{api.SubjectVersions}, read: readBody[kvpb.VersionsRequest]},
	{Name: "range-at", Subjects: []string{api.SubjectRangeAt}, read: readBody[kvpb.RangeAtRequest]},
	{Name: "retention-list", Subjects: []string{api.SubjectRetentionList}, read: readBody[kvpb.RetentionListRequest]},
	{Name: "retention-set", Subjects: []string{api.SubjectRetentionSet}, Leader: true, read: readBody[kvpb.RetainRequest]},
	{Name: "retention-purge", Subjects: []string{api.SubjectRetentionPurge}, Leader: true, read: readBody[kvpb.PurgeRequest]},
	{Name: "move-leader", Subjects: []string{api.SubjectMoveLeader}, Leader: true, Waits: true, read: readBody[kvpb.MoveLeaderRequest]},
	{Name: "backup", Subjects: []string{api.SubjectBackup}, Waits: true, read: readBody[kvpb.BackupRequest]},
	{Name: "member-list", Subjects: []string{api.SubjectMemberList}, Leader: true, Waits: true, read: readBody[kvpb.MemberListRequest]},
	{Name: "member-add", Subjects: []string{api.SubjectMemberAdd}, Leader: true, Waits: true, read: readBody[kvpb.MemberAddRequest]},
	{Name: "member-remove", Subjects: []string{api.SubjectMemberRemove}, Leader: true, Waits: true, read: readBody[kvpb.MemberRemoveRequest]},
	{Name: "member-promote", Subjects: []string{api.SubjectMemberPromote}, Leader: true, Waits: true, read: readBody[kvpb.MemberPromoteRequest]},
	{Name: "member-update", Subjects: []string{api.SubjectMemberUpdate}, Leader: true, Waits: true, read: readBody[kvpb.MemberUpdateRequest]},
	{Name: "auth-status", Subjects: []string{api.SubjectAuthStatus}, read: readBody[kvpb.AuthStatusRequest]},
	{Name: "auth-list", Subjects: []string{api.SubjectAuthList}, read: readBody[kvpb.AuthListRequest]},
	{Name: "auth-change", Subjects: []string{api.SubjectAuthChange}, Leader: true, Waits: true, read: readBody[kvpb.AuthChangeRequest]},
	{Name: "login", Subjects: []string{api.SubjectLogin}, Waits: true, read: readBody[kvpb.LoginRequest]},
	{Name: "lease-grant", Subjects: []string{api.SubjectLeaseGrant}, Leader: true, read: readBody[kvpb.LeaseGrantRequest]},
	{Name: "lease-revoke", Subjects: []string{api.SubjectLeaseRevoke}, Leader: true, read: readBody[kvpb.LeaseRevokeRequest]},
	{Name: "lease-keepalive", Subjects: []string{api.SubjectLeaseKeepAlive}, Leader: true, Waits: true, read: readBody[kvpb.LeaseKeepAliveRequest]},
	{Name: "lease-info", Subjects: []string{api.SubjectLeaseInfo}, Leader: true, Waits: true, read: readBody[kvpb.LeaseInfoRequest]},
	{Name: "lease-list", Subjects: []string{api.SubjectLeaseList}, read: readBody[kvpb.LeaseListRequest]},
	{Name: "lock", Subjects: []string{api.SubjectLock + ">"}, Leader: true, Waits: true, read: readBody[kvpb.LockRequest]},
	{Name: "unlock", Subjects: []string{api.SubjectUnlock + ">"}, Leader: true, read: readBody[kvpb.UnlockRequest]},
	{Name: "campaign", Subjects: []string{api.SubjectCampaign}, Leader: true, Waits: true, read: readBody[kvpb.LockRequest]},
	{Name: "proclaim", Subjects: []string{api.SubjectProclaim}, Leader: true, read: readBody[kvpb.ProclaimRequest]},
	{Name: "leader", Subjects: []string{api.SubjectLeader}, read: readBody[kvpb.LeaderRequest]},
	{Name: "observe", Subjects: []string{api.SubjectObserve}, Leader: true, Waits: true, read: readBody[kvpb.LeaderRequest]},
	{Name: "bucket-write", Subjects: []string{api.SubjectBucketWrite}, Leader: true, read: readBody[kvpb.BucketWriteRequest]},
	{Name: "bucket-get", Subjects: []string{api.SubjectBucketGet}, read: readBody[kvpb.BucketGetRequest]},
	{Name: "bucket-entries", Subjects: []string{api.SubjectBucketEntries}, read: readBody[kvpb.BucketEntriesRequest]},
	{Name: "bucket-info", Subjects: []string{api.SubjectBucketInfo}, read: readBody[kvpb.BucketInfoRequest]},
	{Name: "bucket-list", Subjects: []string{api.SubjectBucketList}, read: readBody[kvpb.BucketListRequest]},
	{Name: "bucket-set", Subjects: []string{api.SubjectBucketSet}, Leader: true, read: readBody[kvpb.BucketSetRequest]},
	{Name: "bucket-purge", Subjects: []string{api.SubjectBucketPurge}, Leader: true, read: readBody[kvpb.BucketPurgeRequest]},
	{Name: "bucket-delete", Subjects: []string{api.SubjectBucketDelete}, Leader: true, read: readBody[kvpb.BucketDeleteRequest]},
	{Name: "resign", Subjects: []string{api.SubjectResign}, Leader: true, read: readBody[kvpb.UnlockRequest]},
}

// Operations with subscriptions of their own, which Operations and Find leave out.
var (
	// Status is answered by every node, whatever state it is in.
	Status = &Operation{Name: "status", Subjects: []string{api.SubjectStatus}, read: readBody[kvpb.StatusRequest]}
	// Defragment is answered by the node that it names.
	Defragment = &Operation{Name: "defragment", Subjects: []string{api.SubjectDefragment + ">"}, Waits: true, read: readBody[kvpb.DefragmentRequest]}
	// FeedLeader is answered by the leader, and by nobody while there is none.
	FeedLeader = &Operation{Name: "feed-leader", Subjects: []string{api.SubjectFeedLeader}, Waits: true, read: readBody[kvpb.FeedRequest]}
	// FeedFanout is the feed for the watch fan-out, which asks on the bus's internal
	// account, always in protobuf.
	FeedFanout = &Operation{Name: "feed-fanout", Waits: true, read: readFanout}
)

// Operations are those that a node answers from its state, its log or its memory.
func Operations() []*Operation { return slices.Clone(operations) }

// Find gives the operation that a subject belongs to, nil for none.
func Find(subject string) *Operation {
	for _, op := range operations {
		for _, pattern := range op.Subjects {
			if matches(pattern, subject) {
				return op
			}
		}
	}
	return nil
}

// matches reports whether a subject is pattern, which may end in ">".
func matches(pattern, subject string) bool {
	if stem := len(pattern) - 1; pattern[stem] == '>' {
		return len(subject) > stem && subject[:stem] == pattern[:stem]
	}
	return pattern == subject
}
