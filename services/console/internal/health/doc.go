// Package health samples the status of a cluster's members, and caches the verdict on its health, so that pages need not wait for
// either.
package health
