// # Terms
//
// These terms are used in this package and in its internal packages:
//
//   - A user key is a key as clients know it. A state key is a key of the underlying store.State, and a row is a state key with
//     its value. Package stored lists all kinds of rows.
//   - A record is the row of a user key: its value, revisions, version and lease. A key is live if it exists and is not deleted.
//   - A TS (store.TS) is the timestamp of a version of a row. It consists of the index of a log entry and the number of a command
//     in that entry. Every command has a TS, but only a command that changes a user key creates a revision.
//   - A change is one put or delete of one user key. Its sub is its index among the changes of its revision, like etcd's
//     sub-revision. A position is a revision together with a sub.
//   - A batch is the log entries that are applied together and written to the store with one call.
//   - The roster is the cluster's membership, together with the cluster version.
//   - A principal identifies the sender of a command. The judge (auth.View) checks a principal's permissions; it is nil while
//     authentication is disabled.
//   - The window holds the replies to recent commands by their message ids, so that a retried command is applied only once.
//   - The digest is a hash chain over the effects of all entries. Nodes compare it to detect that their states have diverged.
//
// In the drawings of formats, "|" separates fields, and a number after a field's name is its size in bytes.
package mvcc
