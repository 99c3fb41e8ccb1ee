package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// status goes over the fields of a node's status, zero or not, since people read
// them, of moving the leader and of changing the members.
func (f fields) status(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.StatusRequest:
		f.bool("diagnostics", &m.Diagnostics, filled)
		f.bool("measurements", &m.Measurements, filled)
	case *kvpb.StatusResponse:
		f.string("node", &m.Node, always)
		f.node("node_id", &m.NodeId, always)
		f.node("cluster_id", &m.ClusterId, always)
		f.string("cluster_uid", &m.ClusterUid, filled)
		f.uint64("cluster_version", &m.ClusterVersion, filled)
		f.string("version", &m.Version, always)
		f.string("leader", &m.Leader, always)
		f.uint64("term", &m.Term, always)
		f.uint64("raft_index", &m.RaftIndex, always)
		f.uint64("commit_index", &m.CommitIndex, always)
		f.uint64("applied_index", &m.AppliedIndex, always)
		f.uint64("checkpoint_index", &m.CheckpointIndex, always)
		f.uint64("first_index", &m.FirstIndex, always)
		f.int64("revision", &m.Revision, always)
		f.int64("compacted", &m.Compacted, always)
		f.string("digest", &m.Digest, always)
		f.uint64("log_bytes", &m.LogBytes, always)
		f.uint64("state_bytes", &m.StateBytes, always)
		f.uint64("free_bytes", &m.FreeBytes, always)
		messages(f, "members", &m.Members, always)
		list(f, "alarms", &m.Alarms, always, (*reader).string, (*writer).string)
		list(f, "raised_alarms", &m.RaisedAlarms, filled, (*reader).hex, (*writer).hex)
		f.bool("ready", &m.Ready, always)
		f.string("state", &m.State, always)
		f.string("state_reason", &m.StateReason, always)
		f.uint64("reclaimable_bytes", &m.ReclaimableBytes, filled)
		f.uint64("quota_bytes", &m.QuotaBytes, filled)
		f.uint64("min_free_bytes", &m.MinFreeBytes, filled)
		f.uint64("leader_priority", &m.LeaderPriority, filled)
		f.uint64("election_timeout_millis", &m.ElectionTimeoutMillis, filled)
		f.string("peer_address", &m.PeerAddress, filled)
		f.uint64("leader_silence_millis", &m.LeaderSilenceMillis, filled)
		f.uint64("slow_clients", &m.SlowClients, filled)
		f.uint64("locks_waiting", &m.LocksWaiting, filled)
		list(f, "etcd_urls", &m.EtcdUrls, filled, (*reader).string, (*writer).string)
		list(f, "open_listeners", &m.OpenListeners, filled, (*reader).string, (*writer).string)
		list(f, "gateways_with_login", &m.GatewaysWithLogin, filled, (*reader).string, (*writer).string)
		f.string("issuers_digest", &m.IssuersDigest, filled)
		messages(f, "tasks", &m.Tasks, filled)
		message(f, "diagnostics", &m.Diagnostics)
		message(f, "measurements", &m.Measurements)
	case *kvpb.Diagnostics:
		f.uint64("sync_micros", &m.SyncMicros, filled)
		f.uint64("sync_age_millis", &m.SyncAgeMillis, filled)
		messages(f, "round_trips", &m.RoundTrips, filled)
		messages(f, "addresses", &m.Addresses, filled)
		message(f, "certificate", &m.Certificate)
		f.uint64("backup_age_millis", &m.BackupAgeMillis, filled)
		f.uint64("continuous_backup_age_millis", &m.ContinuousBackupAgeMillis, filled)
		f.uint64("fanout_age_millis", &m.FanoutAgeMillis, filled)
		f.bool("native_watchers", &m.NativeWatchers, filled)
		f.bool("other_apis", &m.OtherApis, filled)
		messages(f, "foreign_servers", &m.ForeignServers, filled)
		messages(f, "policies", &m.Policies, filled)
		message(f, "delivery", &m.Delivery)
	case *kvpb.Delivery:
		f.string("fanout", &m.Fanout, filled)
		f.bool("subscribers", &m.Subscribers, filled)
		f.int64("revision", &m.Revision, always)
		f.uint64("delay_millis", &m.DelayMillis, filled)
	case *kvpb.ForeignServer:
		f.string("name", &m.Name, always)
		f.string("host", &m.Host, always)
		f.string("cluster_uid", &m.ClusterUid, filled)
	case *kvpb.Policy:
		f.string("kind", &m.Kind, always)
		f.string("name", &m.Name, always)
		f.bool("standby", &m.Standby, filled)
		f.int64("started_millis", &m.StartedMillis, filled)
		messages(f, "settings", &m.Settings, filled)
		messages(f, "cas", &m.Cas, filled)
		messages(f, "problems", &m.Problems, filled)
		f.strings("may_differ", &m.MayDiffer, filled)
	case *kvpb.PolicySetting:
		f.string("name", &m.Name, always)
		f.string("value", &m.Value, always)
	case *kvpb.TrustedCA:
		f.string("id", &m.Id, always)
		f.string("name", &m.Name, always)
		f.uint64("revoked", &m.Revoked, filled)
		f.string("revoked_digest", &m.RevokedDigest, filled)
		f.string("crl_number", &m.CrlNumber, filled)
		f.int64("crl_time_millis", &m.CrlTimeMillis, filled)
	case *kvpb.PolicyProblem:
		f.string("setting", &m.Setting, always)
		f.string("summary", &m.Summary, always)
		f.string("detail", &m.Detail, always)
	case *kvpb.RoundTrip:
		f.string("member", &m.Member, always)
		f.uint64("median_micros", &m.MedianMicros, always)
		f.uint64("shortest_micros", &m.ShortestMicros, always)
	case *kvpb.AddressProbe:
		f.string("member", &m.Member, always)
		f.string("kind", &m.Kind, always)
		f.string("address", &m.Address, always)
		f.string("error", &m.Error, filled)
	case *kvpb.CertificateExpiry:
		f.int64("time_millis", &m.TimeMillis, always)
		f.string("file", &m.File, always)
		f.bool("ca", &m.Ca, always)
	case *kvpb.Measurements:
		message(f, "log_writes", &m.LogWrites)
		message(f, "checkpoints", &m.Checkpoints)
		messages(f, "links", &m.Links, always)
	case *kvpb.PeerLink:
		f.node("id", &m.Id, always)
		f.uint64("sent_bytes", &m.SentBytes, always)
		f.uint64("received_bytes", &m.ReceivedBytes, always)
		f.uint64("failures", &m.Failures, always)
		message(f, "round_trips", &m.RoundTrips)
	case *kvpb.Histogram:
		f.uint64("count", &m.Count, always)
		f.uint64("sum_nanos", &m.SumNanos, always)
		messages(f, "buckets", &m.Buckets, always)
	case *kvpb.HistogramBucket:
		f.uint64("max_nanos", &m.MaxNanos, always)
		f.uint64("count", &m.Count, always)
	case *kvpb.Task:
		f.string("kind", &m.Kind, always)
		f.string("peer", &m.Peer, filled)
		f.uint64("done_bytes", &m.DoneBytes, always)
		f.uint64("total_bytes", &m.TotalBytes, always)
	case *kvpb.DefragmentRequest:
		f.uint64("up_to", &m.UpTo, filled)
	case *kvpb.DefragmentResponse:
		f.uint64("state_bytes", &m.StateBytes, always)
		f.uint64("up_to", &m.UpTo, filled)
	case *kvpb.Member:
		f.string("name", &m.Name, always)
		f.node("id", &m.Id, always)
		f.string("peer_address", &m.PeerAddress, always)
		f.bool("leader", &m.Leader, always)
		f.bool("reachable", &m.Reachable, always)
		f.bool("learner", &m.Learner, always)
		f.bool("standby", &m.Standby, filled)
		f.string("trouble", &m.Trouble, filled) // as a rule there is none
		f.string("client_address", &m.ClientAddress, filled)
		f.string("route_address", &m.RouteAddress, filled)
	case *kvpb.MoveLeaderRequest:
		f.string("to", &m.To, always)
	case *kvpb.MoveLeaderResponse:
		f.string("leader", &m.Leader, always)
	case *kvpb.MemberListRequest:
	case *kvpb.MemberAddRequest:
		f.string("name", &m.Name, filled)
		f.node("incarnation", &m.Incarnation, filled)
		f.addresses(&m.PeerAddress, &m.RouteAddress, &m.ClientAddress)
		f.bool("stays_learner", &m.StaysLearner, filled)
	case *kvpb.MemberRemoveRequest:
		f.string("name", &m.Name, filled)
		f.node("id", &m.Id, filled)
	case *kvpb.MemberPromoteRequest:
		f.string("name", &m.Name, filled)
		f.node("id", &m.Id, filled)
	case *kvpb.MemberUpdateRequest:
		f.string("name", &m.Name, filled)
		f.node("id", &m.Id, filled)
		f.addresses(&m.PeerAddress, &m.RouteAddress, &m.ClientAddress)
		f.bool("raise_alarm", &m.RaiseAlarm, filled)
		f.bool("clear_alarm", &m.ClearAlarm, filled)
	case *kvpb.MembersResponse:
		messages(f, "members", &m.Members, always)
		f.node("id", &m.Id, filled)
		f.uint64("cluster_version", &m.ClusterVersion, always)
		f.string("warning", &m.Warning, filled)
	default:
		return false
	}
	return true
}

func (f fields) addresses(peer, route, client *string) {
	f.string("peer_address", peer, filled)
	f.string("route_address", route, filled)
	f.string("client_address", client, filled)
}
