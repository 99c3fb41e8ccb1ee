package mvcc

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/requesthash"
)

const whyTheLogIsFixed = `Nodes of different releases, built with different versions of Go and of the libraries, must apply a log in the same way.
Undo the change or compensate for it, or apply it only from a new cluster version on. Do not edit the existing lines.`

// TestFixedLog applies every kind of command, and compares what it does with what the releases did, 0.10.0 when built with Go 1.26.
// The upgrade tests cannot replace it, because they build earlier releases with the current toolchain. testdata/fixedlog has lines of
//
//	COMMAND => BYTES DIGEST RESULT
//
// BYTES is the size of the window of ids after the command. DIGEST is the start of the state's digest, which covers the hash of
// the encoded request. RESULT is the error, or the start of the encoded response's SHA-256. A line such as "wait 5s" advances the time.
func TestFixedLog(t *testing.T) {
	text, err := os.ReadFile("testdata/fixedlog")
	must(t, err)
	f := newFixture(t)
	f.limits.dedup.Bytes = 4000 // so that the sizes of results decide which ids are evicted
	f.reopenEmpty()
	op := (&command.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("op")
	seen := map[protoreflect.Name]bool{}
	var waited time.Duration
	for i, line := range lines(string(text)) {
		if line == "" || line[0] == '#' {
			continue
		}
		if pause, ok := strings.CutPrefix(line, "wait "); ok {
			d, err := time.ParseDuration(pause)
			must(t, err)
			waited += d
			continue
		}
		input, want, _ := strings.Cut(line, " => ")
		c := parse(t, input, &command.Command{})
		seen[c.ProtoReflect().WhichOneof(op).Name()] = true
		if got := f.applyFixed(c, waited); got != want {
			t.Fatalf("testdata/fixedlog:%d: %s\n got: %s\nwant: %s\n%s", i+1, input, got, want, whyTheLogIsFixed)
		}
	}
	for i := range op.Fields().Len() {
		if name := op.Fields().Get(i).Name(); !seen[name] {
			t.Errorf("testdata/fixedlog has no example of the command %s: append one", name)
		}
	}
}

// applyFixed encodes a command as a leader does, and applies it at one second per entry plus waited. It describes the outcome.
func (f *fixture) applyFixed(c *command.Command, waited time.Duration) string {
	msgID, principal, index := c.MsgId, c.Principal, f.Published().Index+1
	c.MsgId, c.Principal = "", ""
	encoded, err := requesthash.Encode(c, msgID, principal, f.roster)
	must(f.t, err)
	header := command.Header{Time: 1e18 + int64(index)*1e9 + int64(waited)}
	_, commands, err := command.Decode(command.Append(nil, header, [][]byte{encoded}))
	must(f.t, err)
	applied, err := f.Apply([]Entry{{Index: index, Term: 1, Time: header.Time, Commands: commands}})
	must(f.t, err)
	state := fmt.Sprintf("%d %.6x", f.dedup.Extent().Bytes, f.Published().Digest)
	res := applied.Results[0][0]
	if res.Err != nil {
		return state + " " + res.Err.Error()
	}
	response, err := proto.MarshalOptions{Deterministic: true}.Marshal(res.Response)
	must(f.t, err)
	return fmt.Sprintf("%s %.6x", state, sha256.Sum256(response))
}
