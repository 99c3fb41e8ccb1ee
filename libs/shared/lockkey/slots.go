package lockkey

import (
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// This file has the names and values of a semaphore's keys, as libs/api/LEASES.md specifies them.

// SemaphoreQueue returns the name of the queue in which the contenders of a semaphore wait.
func SemaphoreQueue(name string) string { return name + "/slots" }

// ErrSemaphore returns the error that refuses a contender for a lock or an election while its name is in use as a semaphore.
// Like ErrLock, it has a kind that all clients know, because they keep retrying after an unknown one.
func ErrSemaphore(name string) error {
	return api.Errorf(api.KindBadRequest, "%q is in use as a semaphore, so it cannot be a lock too: take it with the same limit, or use another name", name)
}

// ErrLock returns the error that refuses a contender for a semaphore while its name is in use as a lock or an election.
func ErrLock(name string) error {
	return api.Errorf(api.KindBadRequest, "%q is in use as a lock, so it cannot be a semaphore too: take it without a limit, or use another name", name)
}

// SlotValue returns the value of a contender's key. holder describes the contender for humans, and may be empty.
func SlotValue(limit int, holder string) []byte {
	return []byte(strings.TrimSuffix("limit="+strconv.Itoa(limit)+" "+holder, " "))
}

// ParseSlot is the inverse of SlotValue. For any other value, it returns 0 and the whole value.
func ParseSlot(value []byte) (limit int, holder string) {
	first, holder, _ := strings.Cut(string(value), " ")
	number, ok := strings.CutPrefix(first, "limit=")
	if limit, err := strconv.Atoi(number); ok && err == nil && limit > 0 {
		return limit, holder
	}
	return 0, string(value)
}

// SemaphoreLimit returns how many contenders of a queue may be holders at once, according to a contender's value. It is 1 for a lock.
func SemaphoreLimit(queue string, value []byte) int {
	if limit, _ := ParseSlot(value); strings.HasSuffix(queue, SemaphoreQueue("")) {
		return max(limit, 1)
	}
	return 1
}
