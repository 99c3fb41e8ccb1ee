// Package admin has the commands that operate a cluster.
package admin
