// Package backup reads and writes backups: everything that a store held as of one
// revision, and, if somebody went on following it, what happened after that.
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
// The revisions have 20 digits, so that the names sort as the files follow one another.
// The pages of .events files have events of whole revisions, the leases that these are the
// first to name, and the entries of the cluster's journal: changes of users, retention rules,
// buckets and leases. Without a journal they have users and roles as of their writing. Each write to such
// a file ends with a trailer, and the next one goes on behind it. So only a crash leaves one
// without: the file counts as far as its pages are whole.
//
// A later .base starts a new chain of files: on a schedule, so that older chains can be
// pruned, or because the events since the one before were compacted.
//
// A backup that is a single file can also be read gzipped.
package backup
