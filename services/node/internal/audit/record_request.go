package audit

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Describe fills the record with the keys and targets of a request, and with the results in its answer.
func (r *logRecord) Describe(req *wire.Request, answer wire.Answer) {
	r.Revision, _ = strconv.ParseInt(answer.Header.Get(api.HeaderRevision), 10, 64) // 0 if absent
	r.Duplicate = answer.Header.Get(api.HeaderDuplicate) != ""
	r.addKeys(touched(req, answer.Response))
	r.addTarget(req.Ask)
	r.addResult(answer.Response)
}

// touched returns the keys that a request accessed or, without a response, asked to access.
func touched(req *wire.Request, response proto.Message) []auth.Need {
	switch ask := req.Ask.(type) {
	case *kvpb.TxnRequest:
		resp, _ := response.(*kvpb.TxnResponse)
		return auth.Needs(executed(ask, resp), false)
	case *kvpb.BucketGetRequest: // a get by revision names no key, so take it from the response
		resp, _ := response.(*kvpb.BucketGetResponse)
		if key := resp.GetEntry().GetEvent().GetKv().GetKey(); key != nil {
			return []auth.Need{{Key: key}}
		}
	case *kvpb.LockRequest:
		resp, _ := response.(*kvpb.LockResponse)
		return auth.Needs(&kvpb.LockRequest{Name: ask.Name, Lease: cmp.Or(resp.GetLease(), ask.Lease)}, false)
	}
	return req.Needs()
}

// executed returns a transaction without the branches that are known not to have run.
func executed(txn *kvpb.TxnRequest, resp *kvpb.TxnResponse) *kvpb.TxnRequest {
	if resp == nil {
		return txn
	}
	branch := txn.Failure
	if resp.Succeeded {
		branch = txn.Success
	}
	if txn.DryRun {
		branch = nil
	}
	ran := &kvpb.TxnRequest{Compare: txn.Compare}
	for i, op := range branch {
		if nested := op.GetTxn(); nested != nil && i < len(resp.Responses) {
			op = &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: executed(nested, resp.Responses[i].GetTxn())}}
		}
		ran.Success = append(ran.Success, op)
	}
	return ran
}

func (r *logRecord) addKeys(needs []auth.Need) {
	for _, n := range needs {
		switch {
		case n.Root:
		case n.Lease != 0:
			r.Lease = hexID(n.Lease)
		case n.Write:
			r.Writes = append(r.Writes, keyRange(n))
		default:
			r.Reads = append(r.Reads, keyRange(n))
		}
	}
}

func (r *logRecord) addTarget(ask proto.Message) {
	switch ask := ask.(type) {
	case *kvpb.AuthChangeRequest:
		r.Changes = wire.Changes(ask)
	case *kvpb.AuthListRequest:
		r.TargetUser, r.TargetRole = clip(ask.User), clip(ask.Role)
	case *kvpb.LoginRequest:
		r.TargetUser = clip(ask.Name)
	case *kvpb.DisconnectRequest:
		r.Connection = clip(ask.Id)
	case *kvpb.MemberAddRequest:
		r.Member = &memberRecord{Name: ask.Name, PeerAddress: ask.PeerAddress, RouteAddress: ask.RouteAddress, ClientAddress: ask.ClientAddress}
	case *kvpb.MemberUpdateRequest:
		r.Member = &memberRecord{Name: ask.Name, ID: hexID(ask.Id), PeerAddress: ask.PeerAddress, RouteAddress: ask.RouteAddress, ClientAddress: ask.ClientAddress}
		r.Member.RaiseAlarm, r.Member.ClearAlarm = ask.RaiseAlarm, ask.ClearAlarm
	case *kvpb.MemberRemoveRequest:
		r.Member = &memberRecord{Name: ask.Name, ID: hexID(ask.Id)}
	case *kvpb.MemberPromoteRequest:
		r.Member = &memberRecord{Name: ask.Name, ID: hexID(ask.Id)}
	case *kvpb.MoveLeaderRequest:
		r.Member = &memberRecord{Name: ask.To}
	case *kvpb.RetainRequest:
		r.Retention = &retentionRecord{Prefix: keyText(ask.Prefix), Versions: ask.Versions}
		if ask.ForMillis != 0 {
			r.Retention.For = (time.Duration(ask.ForMillis) * time.Millisecond).String()
		}
	case *kvpb.QuotaSetRequest:
		r.Quota = &quotaRecord{keyText(ask.Prefix), ask.MaxBytes, ask.MaxKeys, ask.MaxHistoryBytes}
	case *kvpb.PurgeRequest:
		r.Writes = []string{keyRange(auth.Need{Key: ask.Key, End: ask.RangeEnd})}
	case *kvpb.BucketWriteRequest:
		r.Operation += "-" + strings.ToLower(ask.Operation.String())
	case *kvpb.LeaseInfoRequest:
		r.Lease = hexID(ask.Id)
	case interface{ GetRevision() int64 }: // a range, compaction or backup request
		r.AtRevision = ask.GetRevision()
	}
}

func (r *logRecord) addResult(response proto.Message) {
	switch resp := response.(type) {
	case *kvpb.TxnResponse:
		if !resp.Succeeded {
			r.Outcome = outcomeCompareFailed
		}
	case *kvpb.LockResponse:
		r.Lease = hexID(resp.Lease)
		if !resp.Held {
			r.Outcome = outcomeNotAcquired
		}
	case *kvpb.LeaseGrantResponse:
		r.Lease = hexID(resp.Id)
	case *kvpb.AuthChangeResponse:
		r.AuthRevision = resp.AuthRevision
	case *kvpb.RangeAtResponse:
		r.AtRevision = resp.AtRevision
	case interface{ GetPurged() int64 }: // a purge of retained versions, or of a bucket
		r.Deleted = new(resp.GetPurged())
	case *kvpb.MoveLeaderResponse:
		r.Member = &memberRecord{Name: resp.Leader}
	case *kvpb.MembersResponse:
		if r.Member != nil {
			r.Member.ID = cmp.Or(hexID(resp.Id), r.Member.ID)
		}
	case interface{ GetDeleted() int64 }: // delete, lease revocation
		r.Deleted = new(resp.GetDeleted())
	}
}

// clip truncates a name that is longer than any valid name. Unauthenticated clients control some of these names.
func clip(name string) string {
	return strings.Clone(name[:min(len(name), api.MaxUserNameBytes+1)])
}

func hexID[T int64 | uint64](id T) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(id))
}

// keyRange formats a key, a range as "from..to", or an unbounded range as "from..".
func keyRange(n auth.Need) string {
	switch {
	case len(n.End) == 0:
		return keyText(n.Key)
	case keyspace.Unbounded(n.End):
		return keyText(n.Key) + ".."
	}
	return keyText(n.Key) + ".." + keyText(n.End)
}

// keyText quotes a key that is not valid UTF-8.
func keyText(key []byte) string {
	if utf8.Valid(key) {
		return string(key)
	}
	return strconv.Quote(string(key))
}
