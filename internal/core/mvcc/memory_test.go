package mvcc

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Commands that are small in the log and large when applied must stay within the limits of a batch, and do what they do without them.
func TestSmallCommandsWithLargeEffectsAreBounded(t *testing.T) {
	const count, size, limit = 40, 20_000, 50_000
	value, long := strings.Repeat("v", size), strings.Repeat("k", size/10)
	eachKey := func(text string) (lines []string) {
		for i := range 10 {
			lines = append(lines, strings.ReplaceAll(text, "@", fmt.Sprint(long, i)))
		}
		return lines
	}
	large := []string{`put {key: "#" value: "` + value + `"}`}
	for name, c := range map[string]struct {
		setUp   []string // # stands for the number of the command
		command string
	}{
		"nested range":     {large, `txn {success {put {key: "x"}} success {txn {success {range {key: "#"}}}}}`},
		"previous value":   {large, `put {key: "#" prev_kv: true}`},
		"previous values":  {large, `delete_range {key: "#" range_end: "#!" prev_kv: true}`},
		"kept value":       {large, `put {key: "#" ignore_value: true}`},
		"long keys":        {eachKey(`put {key: "#/@"}`), `delete_range {key: "#/" range_end: "#0"}`},
		"leased keys":      {append([]string{`lease_grant {id: 1# ttl_millis: 5000}`}, eachKey(`put {key: "#/@" lease: 1#}`)...), `delete_range {key: "#/" range_end: "#0"}`},
		"end of the lease": {append([]string{`lease_grant {id: 1# ttl_millis: 5000}`}, eachKey(`put {key: "#/@" lease: 1#}`)...), `lease_revoke {id: 1#}`},
	} {
		for _, perEntry := range []int{1, count} {
			t.Run(fmt.Sprint(name, "/", perEntry), func(t *testing.T) {
				bounded, free := fixtureAt(t, roster.Version), fixtureAt(t, roster.Version)
				var commands []*command.Command
				for i := range count {
					numbered := strings.NewReplacer("#", fmt.Sprint(i))
					for _, line := range c.setUp {
						bounded.script(numbered.Replace(line))
						free.script(numbered.Replace(line))
					}
					next := bounded.once(numbered.Replace(c.command))
					next.MsgId = fmt.Sprint(i)
					commands = append(commands, next)
				}
				var entries []Entry
				for part := range slices.Chunk(commands, perEntry) {
					entries = append(entries, Entry{Index: free.Published().Index + 1 + uint64(len(entries)), Term: 1, Time: free.now, Commands: part})
				}
				all, err := free.Apply(entries)
				must(t, err)

				st := &largestWrite{State: bounded.st}
				bounded.st, bounded.limits.batchRowBytes, bounded.limits.batchResultBytes = st, limit, limit
				got, held := applyInBatches(t, bounded.Machine, entries)
				for i, want := range slices.Concat(all.Results...) {
					if !proto.Equal(got[i].Response, want.Response) {
						t.Errorf("result %d is %.100v, want %.100v", i, got[i].Response, want.Response)
					}
				}
				if bounded.Published().Digest != free.Published().Digest {
					t.Error("the limits change the digest")
				}
				if held > 2*limit {
					t.Errorf("one batch held %d bytes of results", held)
				}
				if st.bytes > 3*limit {
					t.Errorf("one write had %d bytes", st.bytes)
				}
			})
		}
	}
}

// The events of a delete refer to its keys, and must not keep its rows in memory with them.
func TestDeletedKeysAreKeptOnce(t *testing.T) {
	const count, size = 1000, 4000
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for name, entryChanges := range map[string]int{"at once": count * 2, "deferred": count / 2} {
		f := fixtureAt(t, roster.Version)
		f.limits.large.entryChanges, f.limits.tombstoneKeys = entryChanges, 1
		f.script(`lease_grant {id: 7 ttl_millis: 5000}`)
		for i := range count {
			f.script(fmt.Sprintf(`put {key: "k%0*d" lease: 7}`, size, i))
		}
		a, err := f.Apply([]Entry{{Index: f.Published().Index + 1, Term: 1, Time: f.now, Commands: []*command.Command{f.once(`delete_range {key: "k" range_end: "l"}`)}}})
		must(t, err)
		with := heap()
		runtime.KeepAlive(a)
		if held := with - heap(); held < count*size/2 || held > count*size*3/2 {
			t.Errorf("%s: the events of %d bytes of keys hold %d bytes", name, count*size, held)
		}
		runtime.KeepAlive(f)
	}
}

// firstWrite is a store that counts the rows of attachments in its first write.
type firstWrite struct {
	store.State
	written     bool
	attachments int
}

func (s *firstWrite) Write(muts []store.Mutation) error {
	for _, m := range muts {
		if !s.written && m.Key[0] == stored.PrefixAttachment {
			s.attachments++
		}
	}
	s.written = true
	return s.State.Write(muts)
}

// The rows that detach keys from their lease contain those keys, so they must not wait for the end of the delete.
func TestDeleteOfLeasedKeysWritesEarly(t *testing.T) {
	f := fixtureAt(t, roster.Version)
	f.script(`lease_grant {id: 7 ttl_millis: 5000}`, `put {key: "stays" lease: 7}`)
	for i := range 100 {
		f.script(fmt.Sprintf(`put {key: "k%01000d" lease: 7}`, i))
	}
	st := &firstWrite{State: f.st}
	f.st, f.limits.batchRowBytes = st, 20_000
	results := f.try(f.once(`delete_range {key: "k" range_end: "l"}`), parse(t, `lease_revoke {id: 7}`, &command.Command{}))
	if st.attachments == 0 {
		t.Error("the first write has no attachments")
	}
	if results[1].Err != nil || f.get("stays", 0) != nil {
		t.Errorf("the lease has not ended with its last key: %v", results[1].Err)
	}
}

// applyInBatches returns the results of all commands, and the most bytes of results that a batch has held until its end.
func applyInBatches(t *testing.T, m *Machine, entries []Entry) (results []Result, held int) {
	for len(entries) > 0 {
		released := map[[2]int]Result{}
		a, err := m.ApplyBatch(entries, func(i, n int, res Result) { released[[2]int{i, n}] = res })
		must(t, err)
		bytes := 0
		for i, of := range a.Results {
			for n, res := range of {
				bytes += proto.Size(res.Response)
				if res.Released() {
					res = released[[2]int{i, n}]
				}
				results = append(results, res)
			}
		}
		held, entries = max(held, bytes), entries[len(a.Results):]
	}
	return results, held
}
