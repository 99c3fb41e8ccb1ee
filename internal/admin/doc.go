// Package admin has the operations on a prefix that the command line and the console share: checking it, measuring it, and purging
// its earlier values.
//
// # The prefix rule
//
// The prefix rule refuses prefixes that probably select other keys than the user means. The command line and the console apply
// it to every prefix that they delete, rewrite, grant or limit. It reads nothing, so it also holds for keys that are created later.
//
// # Sizes
//
// [ScanSizes] reads the sizes of the folders and keys under a prefix. Its memory does not
// grow with the store. The result is not a snapshot: each page is read at the newest revision.
//
// # Purges
//
// A purge makes the earlier values of keys unreadable. They are stored in two places: a purge request removes those that
// retention rules keep, and from cluster version 11 on it hides those in the history within a minute. A compaction, which affects all
// keys, removes those at once.
package admin
