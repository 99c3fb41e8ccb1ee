package auth

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
)

// Need is what a principal must be allowed for a request: to read or write keys, those
// of a lease, or everything.
type Need struct {
	// Key alone, where End is empty; [Key, End); or Key and all after it, where End is
	// one zero byte.
	Key, End []byte
	// Lease, if not 0, means the keys that are attached to it instead, which only the
	// state knows.
	Lease int64
	Write bool
	// Root: only the role root will do.
	Root bool
	// Backup: the user must have the role BackupRole, or root.
	Backup bool
	// Any: it is enough to be allowed to read or write one key of the range.
	Any bool
}

var root = []Need{{Root: true}}

// OfCommand is what the command of a log entry needs, from whomever it comes.
func OfCommand(c *command.Command) []Need {
	conditional := c.IfRevision != nil
	switch op := c.Op.(type) {
	case *command.Command_Put:
		return Needs(op.Put, conditional)
	case *command.Command_DeleteRange:
		return Needs(op.DeleteRange, conditional)
	case *command.Command_Txn:
		return Needs(op.Txn, false)
	case *command.Command_LeaseGrant:
		return Needs(op.LeaseGrant, false)
	case *command.Command_LeaseRevoke:
		return Needs(op.LeaseRevoke, false)
	}
	return ofBucket(c.BucketRequest())
}

// Needs is all that a request may touch, in any state: both branches of transactions,
// what they compare, values that are told before they are replaced, and the keys of
// leases. Who may write a key may also learn whether it exists, and its revisions, but a
// condition tells more. Requests that are about no keys need a login; and a batch nothing
// else, since its parts are requests of their own.
func Needs(ask proto.Message, conditional bool) []Need {
	switch ask := ask.(type) {
	case *kvpb.RangeRequest:
		return []Need{{Key: ask.Key, End: ask.RangeEnd}}
	case *kvpb.PutRequest:
		return ofPut(nil, ask, conditional)
	case *kvpb.DeleteRangeRequest:
		return written(nil, ask.Key, ask.RangeEnd, ask.PrevKv || conditional)
	case *kvpb.TxnRequest:
		return ofTxn(nil, ask)
	case *kvpb.FeedRequest:
		return ofRange(ask.Key, ask.RangeEnd)
	case *kvpb.HistoryRequest:
		return ofRange(ask.Key, ask.RangeEnd)
	case *kvpb.SyncRequest:
		return ofRange(ask.Key, ask.RangeEnd)
	case *kvpb.VersionsRequest:
		return ofRange(ask.Key, ask.RangeEnd)
	case *kvpb.RangeAtRequest:
		if len(ask.Key)+len(ask.RangeEnd) == 0 { // it only asks for a revision
			return nil
		}
		return ofRange(ask.Key, ask.RangeEnd)
	case *kvpb.RetentionListRequest: // prefixes are parts of keys
		return ofRange(nil, nil)
	case *kvpb.SizesRequest:
		if len(ask.Prefix) == 0 {
			return ofRange(nil, nil)
		}
		return ofRange(ask.Prefix, keyspace.PrefixEnd(ask.Prefix))
	case *kvpb.QuotaListRequest: // the answer has only the quotas of the user's own keys
		return nil
	case *kvpb.LockRequest:
		return ofContender(ask.Name, ask.Lease)
	case *kvpb.UnlockRequest:
		return ofContender(ask.Name, ask.Lease)
	case *kvpb.ProclaimRequest:
		return ofContender(ask.Name, ask.Lease)
	case *kvpb.LeaderRequest:
		return []Need{queue(ask.Name)}
	case *kvpb.LeaseRevokeRequest:
		return []Need{{Lease: ask.Id, Write: true}}
	case *kvpb.LeaseKeepAliveRequest:
		needs := make([]Need, len(ask.Ids))
		for i, id := range ask.Ids {
			needs[i] = Need{Lease: id, Write: true}
		}
		return needs
	case *kvpb.LeaseListRequest: // ids of leases are all that is needed to ask for their keys
		return ofRange(nil, nil)
	case *kvpb.BackupRequest:
		return append([]Need{{Backup: true}}, ofRange(nil, nil)...)
	case *kvpb.LeaseInfoRequest:
		if len(ask.Key) > 0 {
			return []Need{{Key: ask.Key}}
		}
		if ask.Keys {
			return []Need{{Lease: ask.Id}}
		}
		return nil
	case *kvpb.Batch, *kvpb.StatusRequest, *kvpb.MemberListRequest, *kvpb.LeaseGrantRequest,
		*kvpb.AuthStatusRequest, *kvpb.LoginRequest, *kvpb.GatewayRequest:
		return nil
	}
	return ofBucket(ask)
}

// ofRange is for requests in which an empty range is everything.
func ofRange(key, end []byte) []Need {
	if len(key)+len(end) == 0 {
		key, end = []byte{0}, []byte{0}
	}
	return []Need{{Key: key, End: end}}
}

func ofPut(all []Need, put *kvpb.PutRequest, conditional bool) []Need {
	if put.Lease != 0 { // the key ends with the others, and may keep them from ending
		all = append(all, Need{Lease: put.Lease, Write: true})
	}
	return written(all, put.Key, nil, put.PrevKv || conditional)
}

// written adds a range that is written, and read as well if the reply has its previous state.
func written(all []Need, key, end []byte, withPrevious bool) []Need {
	if withPrevious {
		all = append(all, Need{Key: key, End: end})
	}
	return append(all, Need{Key: key, End: end, Write: true})
}

func ofTxn(all []Need, txn *kvpb.TxnRequest) []Need {
	for _, c := range txn.GetCompare() {
		if c.Target == kvpb.Compare_LOCK {
			all = append(all, queue(c.Key))
		} else {
			all = append(all, Need{Key: c.Key, End: c.RangeEnd})
		}
	}
	for _, ops := range [...][]*kvpb.RequestOp{txn.GetSuccess(), txn.GetFailure()} {
		for _, op := range ops {
			switch op := op.GetRequest().(type) {
			case *kvpb.RequestOp_Range:
				all = append(all, Need{Key: op.Range.Key, End: op.Range.RangeEnd})
			case *kvpb.RequestOp_Put:
				all = ofPut(all, op.Put, false)
			case *kvpb.RequestOp_DeleteRange:
				all = written(all, op.DeleteRange.Key, op.DeleteRange.RangeEnd, op.DeleteRange.PrevKv)
			case *kvpb.RequestOp_Txn:
				all = ofTxn(all, op.Txn)
			default:
				all = append(all, root...)
			}
		}
	}
	return all
}

// queue is the keys of those who contend for a name.
func queue(name []byte) Need {
	return Need{Key: append(bytes.Clone(name), '/'), End: append(bytes.Clone(name), '/'+1)}
}

// ofContender: who waits in a queue writes one key there, and learns who is before it.
func ofContender(name []byte, lease int64) []Need {
	return []Need{queue(name), {Key: fmt.Appendf(nil, "%s/%016x", name, uint64(lease)), Write: true}}
}
