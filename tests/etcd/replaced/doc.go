// Package replaced tests services and clients that outlive their store.
package replaced
