// Package purge tests that no operation of any API returns a value that was purged.
package purge
