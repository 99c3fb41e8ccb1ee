package mvcc

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/requesthash"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
)

var longValue = strings.Repeat("v", 100_000)

// logged returns a command as it comes out of the log, if its proposer knows a cluster version.
func logged(t *testing.T, text, msgID string, version uint32) *command.Command {
	data, err := requesthash.Encode(bucketCommand(t, text), msgID, "", &command.Roster{Version: version})
	must(t, err)
	_, commands, err := command.Decode(command.Append(nil, command.Header{Count: 1}, [][]byte{command.AppendStamp(data, 1, 0)}))
	must(t, err)
	return commands[0]
}

// A long write that was applied with one kind of hash and is repeated with the other gets its first reply.
func TestLongWriteIsRepeatedAcrossAnUpgrade(t *testing.T) {
	for _, format := range []string{
		`put {key: "k" value: %q}`, `put {key: "k" value: %q} if_revision: 0 note: "n"`, `bucket_write {key: "/a/k" value: %q}`,
		`txn {compare {key: "k" target: CREATE} success {put {key: "k" value: %q}}}`,
	} {
		b, write := newBucketMachineAt(t, defaultLimits, 8), fmt.Sprintf(format, longValue)
		b.run(`bucket_set {name: "a"}`)
		slow, fast := logged(t, write, "1", 8), logged(t, write, "1", roster.Version)
		if bytes.Equal(slow.RequestHash, fast.RequestHash) {
			t.Fatalf("%s has the same hash in both versions", format)
		}
		first, _ := b.must(slow)
		b.raiseTo(roster.Version)
		b.compactAndRestart()
		if res := b.apply(fast).Results[0][0]; !res.Duplicate || !proto.Equal(res.Response, first) {
			t.Errorf("%s is answered with %.300v, and first was with %v", format, fmt.Sprint(res), first)
		}
		b.apply(logged(t, write, "2", roster.Version))
		if res := b.apply(logged(t, write, "2", 8)).Results[0][0]; !res.Duplicate {
			t.Errorf("%s from a node that lags: %.300v", format, fmt.Sprint(res))
		}
		for _, id := range []string{"1", "2"} {
			if res := b.apply(logged(t, fmt.Sprintf(format, longValue+"w"), id, roster.Version)).Results[0][0]; kindOf(res) != api.KindBadRequest {
				t.Errorf("%s with another value and the id %s: %.300v", format, id, fmt.Sprint(res))
			}
		}
	}
}

// Nodes of all releases that have a cluster version must agree on these digests.
func TestDigestOfLongValues(t *testing.T) {
	digest := func(version uint32, value string) string {
		b := newBucketMachineAt(t, defaultLimits, version)
		b.run(`bucket_set {name: "a" settings {allow_ttl: true}}`, `bucket_write {key: "/a/k" ttl_millis: -1}`, fmt.Sprintf(`put {key: "k" value: %q}`, value))
		return fmt.Sprintf("%.8x", b.m.Published().Digest)
	}
	for version, want := range map[uint32]string{8: "e6dd5c510a244e72", 9: "ab84eaf8d709ee13"} {
		if got := digest(version, longValue); got != want || got == digest(version, longValue[1:]+"w") {
			t.Errorf("the digest in version %d is %s, want %s and another for another value", version, got, want)
		}
	}
}
