// Package session knows who is visiting the console. Each login has a session with its own connection to the cluster, and a cookie that
// names it. While the cluster has no authentication, anonymous visitors share one connection.
package session
