package workload

import "regexp"

// NextEntry draws a key that the NATS KeyValue API can name, and a value that no other write has.
func (c *Client) NextEntry() (key, value []byte) {
	c.n++
	for key = c.key(); !IsEntryKey(string(key)); {
		key = c.key()
	}
	return key, c.value(0)
}

// IsEntryKey reports whether NextEntry may draw a key.
func IsEntryKey(key string) bool { return entryKey.MatchString(key) }

var entryKey = regexp.MustCompile(`^/k/(hot|many/\d\d)/\d$`)
