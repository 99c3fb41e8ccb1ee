package kvjson

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// backup reads or writes the fields of the messages about backups. It returns false if m is of another type.
func (f fields) backup(m proto.Message) bool {
	switch m := m.(type) {
	case *kvpb.BackupRequest:
		f.int64("revision", &m.Revision, filled)
		f.bytes("next", &m.Next, filled)
		f.bool("without_keys", &m.WithoutKeys, filled)
		f.bool("saved", &m.Saved, filled)
		f.uint64("entry", &m.Entry, filled)
		f.bool("batch", &m.Batch, filled)
	case *kvpb.BackupPage:
		f.int64("revision", &m.Revision, always)
		f.int64("time_millis", &m.TimeMillis, filled)
		f.node("cluster_id", &m.ClusterId, always)
		f.string("cluster_uid", &m.ClusterUid, filled)
		f.uint64("term", &m.Term, always)
		f.int64("count", &m.Count, always)
		messages(f, "kvs", &m.Kvs, filled)
		list(f, "subs", &m.Subs, filled, (*reader).int64, (*writer).int64)
		message(f, "last_change", &m.LastChange)
		messages(f, "leases", &m.Leases, filled)
		message(f, "auth", &m.Auth)
		messages(f, "events", &m.Events, filled)
		f.bytes("next", &m.Next, filled)
		list(f, "members", &m.Members, filled, (*reader).hex, (*writer).hex)
		messages(f, "gaps", &m.Gaps, filled)
		messages(f, "rules", &m.Rules, filled)
		messages(f, "versions", &m.Versions, filled)
		messages(f, "quotas", &m.Quotas, filled)
		f.uint64("next_entry", &m.NextEntry, filled)
		message(f, "entry", &m.Entry)
		messages(f, "entries", &m.Entries, filled)
		f.bool("leases_journaled", &m.LeasesJournaled, filled)
	case *kvpb.RevisionGap:
		f.int64("after", &m.After, always)
		f.int64("before", &m.Before, always)
	case *kvpb.BackupRevision:
		f.int64("events", &m.Events, always)
		messages(f, "deletes", &m.Deletes, filled)
	case *kvpb.JournalEntry:
		f.uint64("number", &m.Number, always)
		f.revision(&m.Revision)
		f.bool("made_revision", &m.MadeRevision, filled)
		f.time("time", &m.TimeNanos)
		f.bytes("command", &m.Command, filled)
		f.uint64("bucket_id", &m.BucketId, filled)
		message(f, "lease", &m.Lease)
		f.int64("marker_ttl_millis", &m.MarkerTtlMillis, filled)
		f.bool("no_markers", &m.NoMarkers, filled)
		f.bool("swept", &m.Swept, filled)
		f.bool("sweep_continues", &m.SweepContinues, filled)
		message(f, "auth", &m.Auth)
	case *kvpb.BackupRule:
		f.bytes("prefix", &m.Prefix, always)
		f.bool("bucket", &m.Bucket, filled)
		f.int64("versions", &m.Versions, always)
		f.int64("replaced_for_millis", &m.ReplacedForMillis, filled)
		f.int64("max_age_millis", &m.MaxAgeMillis, filled)
		f.int64("deleted_for_millis", &m.DeletedForMillis, filled)
		f.int64("expired_for_millis", &m.ExpiredForMillis, filled)
		message(f, "since", &m.Since)
		message(f, "forgotten", &m.Forgotten)
		f.int64("last_revision", &m.LastRevision, filled)
		message(f, "owner", &m.Owner)
	case *kvpb.BackupVersion:
		f.int64("rule", &m.Rule, always)
		f.bytes("key", &m.Key, always)
		message(f, "event", &m.Event)
		f.time("replaced", &m.ReplacedNanos)
		message(f, "removed_delete", &m.RemovedDelete)
		message(f, "removed_creation", &m.RemovedCreation)
	case *kvpb.BackupMoment:
		f.revision(&m.Revision)
		f.time("time", &m.TimeNanos)
	case *kvpb.BackupLease:
		f.leaseID("id", &m.Id, always)
		f.millis("ttl", &m.TtlMillis, always)
	case *kvpb.BackupAuth:
		f.uint64("revision", &m.Revision, always)
		messages(f, "changes", &m.Changes, always)
		f.bool("continues", &m.Continues, filled)
	default:
		return false
	}
	return true
}
