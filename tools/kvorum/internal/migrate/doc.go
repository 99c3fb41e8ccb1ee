// Package migrate copies buckets between JetStream's KeyValue store and Kvorum.
//
// # Import
//
// An import copies buckets of JetStream's KeyValue store into Kvorum.
//
// The import keeps no state of its own. Each entry that it writes has a note that names the source bucket and the entry's
// revision there, and every write is conditional on the key's previous entry. So an import can be interrupted and repeated, and
// it recognizes keys that other clients have written.
//
// The entries of one key keep their order. Different keys are written concurrently.
//
// # Export
//
// An export copies a bucket of Kvorum into a new bucket of JetStream's KeyValue store.
//
// The copy has the bucket's settings, history and delete markers as of one revision of Kvorum. The revisions in JetStream begin
// above that revision. So a watch that resumes at JetStream from a revision of Kvorum misses no entry, and an update that expects
// a revision of Kvorum fails.
package migrate
