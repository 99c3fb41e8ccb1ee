// Package backup reads and writes backups. A backup has everything that a store held at one revision. A continuous ("followed")
// backup also has the changes after that revision.
//
// # The file
//
//	"KVORUMBK" version(4)                         header
//	length(4) crc(4) kvpb.BackupPage(length)      frames
//	0(4) "COMPLETE" sha256(32)                    trailer
//
// Numbers are big-endian. A page of more than 64 MiB has several frames, all but the last with
// the highest bit of length set. A crc is CRC-32C over length and page, and sha256 covers
// everything before it. A file that does not end with a trailer is not a backup: it was cut
// off. The version is 2 if the pages are from cluster version 3, and otherwise 1.
//
// # A followed backup
//
// It is a directory of such files:
//
//	REVISION.base      the store as of that revision
//	REVISION.events    what happened after it, up to where the next file begins
//
// The revisions have 20 digits, so that the names sort in the order of the files. The pages of .events files have the events of
// whole revisions, the leases that those events refer to for the first time, and the entries of the cluster's journal: changes of
// users, retention rules, buckets and leases. Pages without a journal have the users and roles as of the time when they were
// written.
//
// Each write to an .events file ends with a trailer, and the next write continues after it. So only a crash leaves such a file
// without a final trailer, and it is then read up to its last complete page.
//
// A later .base starts a new chain of files: on a schedule, so that older chains can be
// pruned, or because the events since the one before were compacted.
//
// A backup that is a single file can also be read gzipped.
package backup
