// Package etcddb converts etcd databases to Kvorum backups, and back.
//
// A database is the file that `etcdctl snapshot save` writes, or the file member/snap/db of a stopped member. Read
// converts a database to the pages of a backup (see package backup). A File converts pages to a snapshot that `etcdutl snapshot
// restore` accepts. In both directions, keys keep their revisions, versions and leases, and users keep their passwords.
//
// # The format of etcd's database
//
// The file is a bbolt database. A snapshot ends with the SHA-256 of all preceding bytes. This package uses these bbolt buckets:
//
//	key                    every version of every key that is not compacted, by revision
//	lease                  leases by id
//	auth                   whether authentication is enabled, and the auth revision
//	authUsers, authRoles   by name
//	meta                   the compacted revision, and the storage version
//
// A backup is ordered by key, whereas etcd's database is ordered by revision, and bbolt is fast only for access in order. So both
// directions sort the keys, in a temporary file if they do not fit into memory. Ten million keys need less than 200 MB, in
// addition to the operating system's file cache.
package etcddb
