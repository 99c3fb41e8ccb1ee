// Package admincmd has the commands that operate a cluster.
package admincmd
