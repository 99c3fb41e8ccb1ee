// Package audit writes a node's audit log and its slow-request log. [Log] and [SlowLog] decide which requests go into them.
// docs/reference/audit-log.md specifies the format of the audit log.
//
// Records name keys, users and members, and never contain values or credentials. Adding a record never blocks: while the log
// runs, each record is either written or counted as lost.
//
// The slow-request log has no values or credentials either, and blocks no request.
package audit
