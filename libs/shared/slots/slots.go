// Package slots has the names and values of a semaphore's keys, as libs/api/LEASES.md specifies them.
package slots

import (
	"strconv"
	"strings"
)

// Queue returns the name of the queue in which the contenders of a semaphore wait.
func Queue(name string) string { return name + "/slots" }

// Value returns the value of a contender's key. holder describes the contender for humans, and may be empty.
func Value(limit int, holder string) []byte {
	return []byte(strings.TrimSuffix("limit="+strconv.Itoa(limit)+" "+holder, " "))
}

// Parse is the inverse of Value. For any other value, it returns 0 and the whole value.
func Parse(value []byte) (limit int, holder string) {
	first, holder, _ := strings.Cut(string(value), " ")
	number, ok := strings.CutPrefix(first, "limit=")
	if limit, err := strconv.Atoi(number); ok && err == nil && limit > 0 {
		return limit, holder
	}
	return 0, string(value)
}

// Limit returns how many contenders of a queue may be holders at once, according to a contender's value. It is 1 for a lock.
func Limit(queue string, value []byte) int {
	if limit, _ := Parse(value); strings.HasSuffix(queue, Queue("")) {
		return max(limit, 1)
	}
	return 1
}
