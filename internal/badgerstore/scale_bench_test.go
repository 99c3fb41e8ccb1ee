package badgerstore

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// scaleCase is an entry in prototext, one command per line, whose size, or that of the state, is n. setUp prepares the state.
type scaleCase struct {
	name    string
	n       int
	setUp   func(s *scaled, n int)
	command func(n int) string
}

// times repeats a text n times, with # replaced by the number.
func times(n int, text string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(text, "#", fmt.Sprintf("%07d", i)))
	}
	return b.String()
}

func always(text string) func(int) string { return func(int) string { return text } }

func txnOf(ops ...string) func(int) string {
	return func(n int) string {
		text := ""
		for _, op := range ops {
			text += times(n/len(ops), op)
		}
		return "txn {" + text + "}"
	}
}

// keysAfter puts n keys into the bucket b's prefix, after some commands.
func keysAfter(options string, first ...string) func(*scaled, int) {
	return func(s *scaled, n int) {
		s.entry(first...)
		s.each(n, `put { key: "/b/#" value: "v" `+options+` }`)
	}
}

const (
	opPut     = `success { put { key: "/b/#x" value: "v" } }`
	opDelete  = `success { delete_range { key: "/b/#" } }`
	opFirst   = `success { range { key: "/b/" range_end: "/b0" limit: 1 } }`
	deleteAll = `delete_range { key: "/b/" range_end: "/b0" }`
	grant     = `lease_grant { id: 1 ttl_millis: 9000 }`
	setRule   = `retain { prefix: "/b/" versions: 3 }`
	setBucket = `bucket_set { name: "b" settings { history: 3 } }`
)

var plainKeys = keysAfter("")

// deleteLarge is so large after withLargePrefix that all later deletes of ranges in its entry are deferred.
const deleteLarge = `delete_range { key: "/a/" range_end: "/a0" }`

func withLargePrefix(s *scaled, n int) {
	s.each(10_001, `put { key: "/a/#" }`)
	plainKeys(s, n)
}

func afterLargeDelete(ops ...string) func(int) string {
	return func(n int) string { return deleteLarge + "\n" + txnOf(ops...)(n) }
}

// commandSizes should take ten times as long at ten times the size.
var commandSizes = []scaleCase{
	{"put", 100_000, nil, func(n int) string { return `put { key: "k" value: "` + strings.Repeat("v", n) + `" }` }},
	{"txn/puts", 1000, plainKeys, txnOf(opPut)},
	{"txn/deletes", 1000, plainKeys, txnOf(opDelete)},
	{"txn/compares", 1000, plainKeys, txnOf(`compare { key: "/b/#" target: VERSION result: GREATER }`)},
	{"txn/puts-then-ranges", 1000, nil, txnOf(opPut, opFirst)},
	{"txn/puts-between-ranges", 500, nil, txnOf(opPut + opFirst)},
	{"txn/deletes-between-ranges", 500, plainKeys, txnOf(opDelete + opFirst)},
	{"txn/overlapping-deletes", 500, plainKeys, txnOf(`success { ` + deleteAll + ` }`)},
	{"txn/ranges-in-a-large-state", 500, func(s *scaled, n int) { plainKeys(s, 100*n) }, txnOf(opFirst)},
	{"txn/ranges-after-deferred-deletes", 500, withLargePrefix, afterLargeDelete(`success { delete_range { key: "/b/#" range_end: "/b/#x" } }`, opFirst)},
	{"entry/deferred-deletes", 100, withLargePrefix, func(n int) string {
		return deleteLarge + times(n, "\n"+`delete_range { key: "/b/#" range_end: "/b/#x" }`)
	}},
	{"entry/ranges-in-a-deleted-range", 500, withLargePrefix, func(n int) string {
		return deleteLarge + "\n" + strings.ReplaceAll(txnOf(opPut+opFirst)(n), "/b", "/a")
	}},
	{"entry/ranges-at-its-own-revision", 1000, nil, func(n int) string {
		return `put { key: "k" }` + "\n" + txnOf(opPut, `success { range { key: "/b/" range_end: "/b0" limit: 1 revision: 2 } }`)(n)
	}},
	{"delete_range/small", 900, plainKeys, always(deleteAll)},
	{"delete_range/large", 20_000, plainKeys, always(deleteAll)},
	{"delete_range/ttl", 11_000, keysAfter("ttl_millis: 9000"), always(deleteAll)},
	// Both sizes must be deferred, and a lease has at most 100,000 keys.
	{"delete_range/lease", 11_000, func(s *scaled, n int) {
		keysAfter("lease: 1", grant, `lease_grant { id: 2 ttl_millis: 9000 }`)(s, n/2)
		s.each(n/2, `put { key: "/b/#x" value: "v" lease: 2 }`)
	}, always(deleteAll)},
	{"delete_range/rule", 11_000, keysAfter("", setRule), always(deleteAll)},
	{"delete_range/bucket", 11_000, keysAfter("", setBucket), always(deleteAll)},
	{"delete_range/full-history", 11_000, func(s *scaled, n int) {
		keysAfter("", setBucket)(s, n)
		plainKeys(s, n)
		plainKeys(s, n)
	}, always(deleteAll)},
	{"lease_revoke", 5000, keysAfter("lease: 1", grant), always(`lease_revoke { id: 1 }`)},
	{"expire", 100, keysAfter("ttl_millis: 9000"), func(n int) string {
		text := ""
		for i := range n {
			text += fmt.Sprintf(`keys { key: "/b/%07d" mod_revision: %d }`, i, i+2)
		}
		return "expire {" + text + "}"
	}},
	{"auth", 12, nil, func(n int) string { return "auth {" + times(n, `changes { add_role { name: "r#" } }`) + "}" }},
	{"purge", 100, func(s *scaled, n int) { keysAfter("", setRule)(s, n); plainKeys(s, n) }, always(`purge { key: "/b/" range_end: "/b0" }`)},
	{"bucket_set/adopt", 200, plainKeys, always(setBucket)},
	{"bucket_set/ttl", 1000, func(s *scaled, n int) { s.entry(setBucket); s.each(n, `bucket_write { key: "/b/#" }`) },
		always(`bucket_set { name: "b" update: true settings { history: 3 ttl_millis: 9000 } }`)},
	{"bucket_purge", 100, keysAfter("", setBucket), always(`bucket_purge { bucket: "b" }`)},
	{"bucket_delete", 100, keysAfter("", setBucket), always(`bucket_delete { bucket: "b" }`)},
}

// stateSizes should take no longer in a state of ten times the size.
var stateSizes = []scaleCase{
	{"put", 2000, plainKeys, always(`put { key: "/b/0000001" }`)},
	{"delete_range", 2000, plainKeys, always(`delete_range { key: "/b/0000001" range_end: "/b/0000002" }`)},
	{"txn", 2000, plainKeys, always(`txn { success { put { key: "k" } } ` + opFirst + ` }`)},
	{"compact", 2000, plainKeys, always(`compact { revision: 1000 }`)},
	{"lease_grant", 2000, func(s *scaled, n int) { s.each(n, `lease_grant { id: 1# ttl_millis: 9000 }`) }, always(grant)},
	{"tick", 2000, func(s *scaled, n int) { s.each(n, `lease_grant { id: 1# ttl_millis: 9000 }`) }, always(`tick { elapsed_millis: 1 }`)},
	{"auth", 100, func(s *scaled, n int) { s.each(n, `auth { changes { add_role { name: "r#" } } }`) }, always(`auth { changes { add_role { name: "r" } } }`)},
	{"change", 2000, plainKeys, always(`change { raise { version: 0 } }`)},
	{"retain", 2000, plainKeys, always(setRule)},
	{"sweep", 5000, func(s *scaled, n int) { plainKeys(s, n); s.entry(setBucket) }, always(`sweep {}`)},
	{"purge", 2000, func(s *scaled, n int) {
		plainKeys(s, n)
		s.each(n, `put { key: "/b/#" prev_kv: true } msg_id: "#" request_hash: "h"`)
		s.entry(`purge { key: "k" }`) // the first one reads all remembered replies
	}, always(`purge { key: "/b/0000001" }`)},
	{"bucket_write", 2000, keysAfter("", setBucket), always(`bucket_write { key: "/b/0000001" }`)},
}

// BenchmarkScale reports the applier's CPU time for each command at a usual size, and the ratio at ten
// times that. Run it with -benchtime 1x.
func BenchmarkScale(b *testing.B) {
	run := func(kind string, cases []scaleCase) {
		for _, c := range cases {
			b.Run(kind+"/"+c.name, func(b *testing.B) {
				usual, large := c.measure(b, c.n), c.measure(b, 10*c.n)
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(float64(usual.Microseconds()), "cpu-µs")
				b.ReportMetric(float64(large)/float64(usual), "ratio")
			})
		}
	}
	run("command", commandSizes)
	run("state", stateSizes)
}

// measure returns the shortest of a few runs, or the only one of a long one.
func (c scaleCase) measure(b *testing.B, n int) time.Duration {
	var times []time.Duration
	for len(times) == 0 || len(times) < 3 && times[0] < 10*time.Millisecond {
		s := newScaled(b)
		if c.setUp != nil {
			c.setUp(s, n)
		}
		e := s.parse(strings.Split(c.command(n), "\n")...)
		runtime.GC()
		before := threadTime(b)
		applied, err := s.m.Apply(e)
		times = append(times, threadTime(b)-before)
		ok(b, err)
		for _, res := range applied.Results[0] {
			if res.Err != nil && c.name != "change" { // that one is refused
				b.Fatal(res.Err)
			}
		}
		ok(b, s.node.Close())
	}
	return slices.Min(times)
}

// scaled is a state machine of the newest cluster version.
type scaled struct{ *bulk }

func newScaled(b testing.TB) *scaled {
	s := &scaled{newBulk(b)}
	s.entry(`change { found { version: 1 members { id: 1 name: "n" } voters: 1 } }`)
	for version := 2; version <= roster.Version; version++ {
		s.entry(fmt.Sprintf("change { raise { version: %d changes: %d } }", version, version-1))
	}
	return s
}

// parse returns the next entry.
func (s *scaled) parse(texts ...string) []mvcc.Entry {
	s.index++
	e := mvcc.Entry{Index: s.index, Term: 1, Time: 1e18}
	for _, text := range texts {
		c := &command.Command{}
		ok(s, prototext.Unmarshal([]byte(text), c))
		e.Commands = append(e.Commands, c)
	}
	return []mvcc.Entry{e}
}

func (s *scaled) entry(texts ...string) {
	applied, err := s.m.Apply(s.parse(texts...))
	ok(s, err)
	for _, res := range applied.Results[0] {
		if res.Err != nil {
			s.Fatal(res.Err)
		}
	}
}

// each applies a command n times, with # replaced by the number.
func (s *scaled) each(n int, text string) {
	for texts := range slices.Chunk(strings.Split(times(n, text+"\n"), "\n")[:n], 1000) {
		s.entry(texts...)
	}
}

// BenchmarkDeleteValues shows that the time of a delete hardly depends on the size of the values.
func BenchmarkDeleteValues(b *testing.B) {
	const keys = 12_000
	for _, size := range []int{100, 2000, 20_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			c := scaleCase{command: always(deleteAll), setUp: func(s *scaled, n int) {
				value := make([]byte, size)
				for from := 0; from < n; from += 100 {
					e := s.parse(slices.Repeat([]string{"put {}"}, 100)...)
					for i, c := range e[0].Commands {
						c.GetPut().Key, c.GetPut().Value = fmt.Appendf(nil, "/b/%07d", from+i), value
					}
					_, err := s.m.Apply(e)
					ok(b, err)
				}
				ok(b, s.node.State().Sync())
			}}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(c.measure(b, keys))/keys, "cpu-ns/key")
		})
	}
}
