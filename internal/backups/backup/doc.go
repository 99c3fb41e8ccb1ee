// Package backup reads and writes the file format of a backup. A backup has everything that a store held at one revision. A
// continuous ("followed") backup also has the changes after that revision.
//
// # The file
//
//	"KVORUMBK" version(4)                         header
//	length(4) crc(4) kvpb.BackupPage(length)      frames
//	0(4) "COMPLETE" sha256(32)                    trailer
//
// Numbers are big-endian. A page of more than 64 MiB is split into several frames; the highest bit of length is set in all but
// the last. The crc is the CRC-32C of the frame's length and data, and sha256 covers everything before it. A file that does not
// end with a trailer was cut off, and is not a backup. The version is 2 if the pages are from cluster version 3, and otherwise 1.
//
// # A followed backup
//
// A followed backup is a directory of files in the format above:
//
//	REVISION.base      the store as of that revision
//	REVISION.events    what happened after it, up to where the next file begins
//
// The revisions have 20 digits, so that the names sort in the order of the files. The pages of .events files contain the events
// of whole revisions, and the leases that those events refer to for the first time. They also contain the entries of the
// cluster's journal, which records changes of users, retention rules, buckets and leases. Pages that were written without a
// journal instead have the users and roles as of the time of writing.
//
// Each write to an .events file ends with a trailer, and the next write continues after that trailer. So only a crash leaves an
// .events file without a final trailer. The file is then read up to its last complete page.
//
// A .base file and the .events files after it form a chain. A new chain is started on a schedule, so that older chains can be
// pruned. It is also started if the cluster has compacted events that the previous chain needs.
//
// A backup that is a single file can also be read gzipped.
package backup
