// Package etcdadmin implements the services of etcd's API with which operators manage a cluster.
//
// [ClusterServer] is the Cluster service. It changes the members (cluster_members.go) after etcd's own
// checks (cluster_reconfigure.go), and lists them with their client URLs (cluster_endpoints.go).
//
// [MaintenanceServer] is the Maintenance service: status, alarms, hashes and snapshots.
package etcdadmin
