// Package segments reads and writes a continuous backup as immutable objects, which may be
// encrypted. Writing, resuming, listing and pruning need no private key, because they read only the
// names of the objects and the unencrypted header of each segment.
//
// A backup with two chains has objects like these (the numbers really have 20 digits):
//
//	1-KQ7….snapshot  a base: all keys as of revision 10
//	1.segment        only a header, which names the base and so begins the chain
//	2.segment        a header with the hash of header 1, and the pages of revisions 11 to 15
//	3.segment        a header with the hash of header 2, and the pages of revisions 16 to 20
//	4-X2M….snapshot  a base as of revision 20
//	4.segment        only a header, which begins the second chain
//	5.segment        a header with the hash of header 4, and the page of revision 21
//
// Segment numbers have no gaps, also between chains, so a missing object is noticed. A restore to
// revision 17 reads the first base and segments 1 to 3.
//
// Writer appends to a backup (write.go, base.go, overlap.go, upload.go), keeps other writers out (lease.go), and
// deletes old chains (prune.go). Catalog finds the chains (catalog.go) and reads one (read.go).
// docs/reference/backup-format.md specifies the format.
package segments
