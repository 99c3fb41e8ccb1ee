// Package processcmd has the commands that coordinate processes with leases, locks and
// elections, and supply them with configuration (sync and exec).
package processcmd
