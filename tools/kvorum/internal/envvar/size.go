package envvar

import (
	"runtime"
	"slices"
	"syscall"

	"github.com/kvorum/kvorum/libs/api"
)

// The limits of execve(2) on the total size of arguments and variables. Linux allows a quarter of the stack limit, within these
// bounds.
const (
	minLinuxBytes, maxLinuxBytes = 128 << 10, 6 << 20
	darwinBytes                  = 1 << 20
	// stringOverhead is the terminator of a string and the pointer to it.
	stringOverhead = 1 + 8
	// reservedBytes are left for the program's path and the interpreter of a script.
	reservedBytes = 16 << 10
)

func checkSize(command, env []string) error {
	size := 0
	for _, s := range slices.Concat(command, env) {
		size += len(s) + stringOverhead
	}
	if limit := systemLimit() - reservedBytes; size > limit {
		return api.Errorf(api.KindTooLarge, "the environment and the arguments have %d bytes, and this system passes at most %d to a program", size, limit)
	}
	return nil
}

func systemLimit() int {
	var stack syscall.Rlimit
	if runtime.GOOS == "darwin" {
		return darwinBytes
	} else if syscall.Getrlimit(syscall.RLIMIT_STACK, &stack) != nil {
		return minLinuxBytes
	}
	return int(min(max(stack.Cur/4, minLinuxBytes), maxLinuxBytes))
}
