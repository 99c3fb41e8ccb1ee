package mvcc

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
)

const whyResultsAreStable = `A result that is remembered with a message id must not change, not even its error text.
Its size decides when ids are evicted, so in a rolling upgrade old and new nodes would compute different
digests, and a retry could take effect on only some of them. Undo the change, or apply it only from a new
cluster version on. Do not edit the results of a released cluster version.`

// TestRememberedResultsAreStable provokes the errors and replies that can be remembered with
// a message id. testdata/remembered has a file for each cluster version that added some, with lines of
//
//	COMMAND => SIZE [ERROR]   a command in prototext, and what its result counts in the window
//	N x COMMAND               setup: N commands, in which # stands for 0 to N-1
func TestRememberedResultsAreStable(t *testing.T) {
	for _, name := range []string{"version0", "version1", "version2", "version3", "quotas", "version7", "version10", "refusals"} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join("testdata", "remembered", name)
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			f := newFixture(t)
			f.limits.deleteKeys, f.limits.leaseKeys, f.limits.largeLeaseKeys = 2, 1, 2
			for i, line := range lines(string(text)) {
				if input, want, found := strings.Cut(line, " => "); found {
					if got := f.remembered(parse(t, input, &command.Command{})); got != want {
						t.Errorf("%s:%d: %s\n got: %s\nwant: %s", path, i+1, input, got, want)
					}
				} else if line != "" && line[0] != '#' {
					f.setUp(line)
				}
			}
		})
	}
	// Provoking this one takes 64 MiB of values.
	if want := "sorting takes more than 67108864 bytes of keys and values: narrow the range or sort by key"; query.ErrSortTooLarge.Message != want {
		t.Errorf("\n got: %s\nwant: %s", query.ErrSortTooLarge.Message, want)
	}
	if want := "a user or role would exceed 768 KiB: use shorter or fewer permissions and roles"; errAuthRowTooLarge.Message != want {
		t.Errorf("\n got: %s\nwant: %s", errAuthRowTooLarge.Message, want)
	}
	if t.Failed() {
		t.Error(whyResultsAreStable)
	}
}

// applyTimed applies a command in an entry with a time, which must not show before cluster version 3.
func (f *fixture) applyTimed(c *command.Command) *Result {
	a, err := f.Apply([]Entry{{Index: f.Published().Index + 1, Term: 1, Time: 1e18, Commands: []*command.Command{c}}})
	if err != nil {
		f.t.Fatal(err)
	}
	return &a.Results[0][0]
}

// remembered applies a command with a new message id, and describes what is remembered.
func (f *fixture) remembered(c *command.Command) string {
	c.MsgId, c.RequestHash = fmt.Sprintf("%04d", f.dedup.Extent().Head), []byte("hash")
	before := f.dedup.Extent().Bytes
	res := f.applyTimed(c)
	if res.Err != nil {
		return fmt.Sprint(f.dedup.Extent().Bytes-before, " ", res.Err)
	}
	return fmt.Sprint(f.dedup.Extent().Bytes - before)
}

// setUp applies a line "N x COMMAND".
func (f *fixture) setUp(line string) {
	count, input, _ := strings.Cut(line, " x ")
	n, err := strconv.Atoi(count)
	if err != nil {
		f.t.Fatalf("%s: %v", line, err)
	}
	c := &command.Command{}
	for i := range n {
		proto.Merge(c, parse(f.t, strings.ReplaceAll(input, "#", strconv.Itoa(i)), &command.Command{}))
		if c.GetAuth() != nil && len(c.GetAuth().Changes) < 100 && i < n-1 {
			continue // each command copies all users and roles
		}
		if res := f.applyTimed(c); res.Err != nil {
			f.t.Fatalf("%s: %v", line, res.Err)
		}
		c = &command.Command{}
	}
}
