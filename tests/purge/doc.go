// Package purge tests that no operation of any API returns a value that was purged and compacted.
package purge
