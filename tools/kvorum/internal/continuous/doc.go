// Package continuous keeps a continuous backup: a directory or S3 prefix with a full backup, and every
// change since.
//
// The backup can be restored to each revision that it has, and never mixes two clusters. After a
// crash, it may lack what the cluster committed in the last second, or since the last segment.
//
// # Terms
//
//   - A page (kvpb.BackupPage) is the unit of writing. Each page says where the backup ends with it:
//     at which revision, at which time, and before which journal entry.
//   - A base is a full backup as of one revision. A chain is a base and the pages that follow it.
//   - An event is a put or a delete. The feed delivers events in order. One revision can have many,
//     and a page always has all of them or none.
//   - The journal is the cluster's numbered list of the changes that events do not show, such as
//     those of users, leases and buckets.
//   - The metadata is the list of members, which neither events nor the journal show.
//
// # How it runs
//
// Run repeats attempts until its context ends or an error is final. Each attempt takes these steps:
//
//  1. It checks that the cluster is the one that the backup belongs to (identity.go).
//  2. It writes a base if there is none, if one is due, or if the events that the backup lacks were
//     compacted (base.go). Only in the last case are revisions missing between two chains. In a
//     backup of segments, a base that is only due is saved during step 3 (background.go).
//  3. It records changes (record.go). Once a second, it merges the events that have arrived with
//     the entries of the journal (journal.go, metadata.go), and appends them as pages (write.go).
//
// Receiving no events does not prove that the backup is up to date, because a partitioned node sends none either. So the backup
// also reads the cluster's revision linearizably, and counts as idle only when it has reached that revision (progress.go).
package continuous
