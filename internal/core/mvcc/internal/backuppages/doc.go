// Package backuppages is the state machine's side of backups: it writes their pages (save*.go), checks them for a restore
// (restore*.go), and keeps the journal that a continuous backup records between the events (journal*.go).
//
// # Restoring
//
// A [Restore] checks the pages of a backup, and passes their contents to a RestoreTarget in order. The pages are untrusted input, so
// it refuses any content that no cluster could have saved.
//
// # The journal
//
// The journal records the newest commands whose effects do not show in events, such as changes of users, leases and retention
// rules. Its entries are numbered from 1, so that a continuous backup can store them in order between the events. The journal
// begins with cluster version 3. Its rows:
//
//	'J'              number of commands so far
//	'J' | number 8   TS of the command | kvpb.JournalEntry
//	'J' | 'a'        number | kvpb.BackupAuth: what the last change of users and roles did
//
// An entry for a change of users and roles has no content. A reader gets the content from the state as of the entry's TS: from
// the row 'J' | 'a', which exists from cluster version 4 on, or else by reading all users and roles. The digest has each entry as
//
//	'U' | length 4 | state key | length 4 | kvpb.JournalEntry
package backuppages
