package mvcc

import (
	"testing"

	"github.com/kvorum/kvorum/libs/core/command"
)

// retentionFixture is a machine of the newest cluster version, whose entries are a second apart.
type retentionFixture struct {
	*fixture
	now int64
}

func newRetentionFixture(t *testing.T) *retentionFixture {
	f := &retentionFixture{newFixture(t), 1e18}
	found := loggedEntry{Entry: Entry{Index: 1, Term: 1}, fill: func(b *batch) error { return b.found([]*command.Member{{Id: 7, Name: "a"}}, nil) }}
	if _, err := found.applyTo(f.Machine); err != nil {
		t.Fatal(err)
	}
	return f
}

// try applies an entry, and discards what a node would.
func (f *retentionFixture) try(commands ...*command.Command) []Result {
	f.t.Helper()
	f.now += 1e9
	applied, err := f.Apply([]Entry{{Index: f.Published().Index + 1, Term: 1, Time: f.now, Commands: commands}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.node.State().Discard(f.Published().DiscardTS)
	return applied.Results[0]
}

// do is try for commands that must succeed. It returns the last result.
func (f *retentionFixture) do(commands ...*command.Command) (last Result) {
	f.t.Helper()
	for _, last = range f.try(commands...) {
		if last.Err != nil {
			f.t.Fatal(last.Err)
		}
	}
	return last
}
