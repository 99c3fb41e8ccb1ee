package main

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Most of the CPU time of a short command goes into initialising packages, also those that it does not use.
func TestStartInitialisesLittle(t *testing.T) {
	const ownBytesMax = 650_000
	heavy := regexp.MustCompile(`nats-io/nats-server|nats-io/jsm|dgraph-io/badger|etcd/server`)
	cmd := exec.CommandContext(t.Context(), must.In(t).Get(os.Executable()), "-test.run=^$")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, ownBytes := string(must.In(t).Get(cmd.CombinedOutput())), 0
	for _, match := range regexp.MustCompile(`(?m)^init (\S+) .* (\d+) bytes`).FindAllStringSubmatch(trace, -1) {
		if heavy.MatchString(match[1]) {
			t.Errorf("the command line must not link %s", match[1])
		}
		if strings.HasPrefix(match[1], "github.com/kvorum/") {
			ownBytes += must.In(t).Get(strconv.Atoi(match[2]))
		}
	}
	if ownBytes == 0 || ownBytes > ownBytesMax {
		t.Errorf("our packages allocate %d bytes at the start, want 1 to %d: compute large values, such as regular expressions, with sync.OnceValue\n%s", ownBytes, ownBytesMax, trace)
	}
}
