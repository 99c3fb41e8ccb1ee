package auth

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Need is one permission that a request requires: to read or write a range of keys or the keys of a lease, or to have a special
// role.
type Need struct {
	// Key and End are a range as in etcd: only Key if End is empty, all keys from Key on if End is "\x00", and otherwise [Key,
	// End).
	Key, End []byte
	// Lease, if it is not 0, replaces the range by the keys that are attached to that lease. They must be looked up in the state.
	Lease int64
	Write bool
	// Root means that the user must have the role root.
	Root bool
	// Backup means that the user must have the role BackupRole, or root.
	Backup bool
	// Any means that permission to read or write at least one key of the range is enough.
	Any bool
	// NamesFirstKey makes the refusal of all keys describe them as the range from "\x00" on. A refusal is remembered with its
	// message id, so the log keeps that text in the cluster versions that had it.
	NamesFirstKey bool
}

// onlyRoot returns the needs of an operation that only root may perform.
func onlyRoot() []Need { return []Need{{Root: true}} }

// OfCommand returns the permissions that a command in the log requires, whoever has sent it.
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

// Needs returns the permissions for everything that a request may touch, in any state: both branches of a transaction, the keys
// that it compares, previous values and sums that it returns, and the keys of leases.
//
// A user who may write a key may also learn whether the key exists, and its revisions. But a conditional write, for which the
// argument conditional is set, needs read permission too. A request that concerns no keys needs only a login. A batch also needs
// only a login, because each of its parts is checked as a request of its own.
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
		if len(ask.Key)+len(ask.RangeEnd) == 0 { // the request only converts a time to a revision
			return nil
		}
		return ofRange(ask.Key, ask.RangeEnd)
	case *kvpb.RetentionListRequest: // the rules' prefixes reveal parts of keys
		return ofRange(nil, nil)
	case *kvpb.SizesRequest:
		if len(ask.Prefix) == 0 {
			return ofRange(nil, nil)
		}
		return ofRange(ask.Prefix, keyspace.PrefixEnd(ask.Prefix))
	case *kvpb.QuotaListRequest: // the reply has only the quotas of the user's own keys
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
	case *kvpb.LeaseListRequest: // reveals the ids of all users' leases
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

// ofRange returns the Need to read a range, for requests in which an empty range means all keys.
func ofRange(key, end []byte) []Need {
	if len(key)+len(end) == 0 {
		key, end = []byte{0}, []byte{0}
	}
	return []Need{{Key: key, End: end}}
}

func ofPut(all []Need, put *kvpb.PutRequest, conditional bool) []Need {
	// The put needs write access to the lease's other keys. The new key is deleted together with them, and could keep their owner
	// from revoking the lease.
	if put.Lease != 0 {
		all = append(all, Need{Lease: put.Lease, Write: true})
	}
	return written(all, put.Key, nil, put.PrevKv || put.Add != nil || conditional)
}

// written appends the Need to write a range. If withPrevious is set, the request reveals the range's previous state, so it needs
// to read the range too.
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
				all = append(all, onlyRoot()...)
			}
		}
	}
	return all
}

// queue returns the Need to read the keys of all contenders for a lock or an election.
func queue(name []byte) Need {
	return Need{Key: append(bytes.Clone(name), '/'), End: append(bytes.Clone(name), '/'+1)}
}

// ofContender returns the permissions that a contender for a lock or an election needs. It writes its own key in the queue, and
// reads the other contenders' keys to learn who is ahead.
func ofContender(name []byte, lease int64) []Need {
	return []Need{queue(name), {Key: fmt.Appendf(nil, "%s/%016x", name, uint64(lease)), Write: true}}
}
