package etcd

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

const (
	randomSteps = 40
	txnDepth    = 2
	nestedDepth = 4
)

// randomTable is cases that nobody thought of.
func randomTable(rng *rand.Rand) (cases []testCase) {
	seeds := []uint64{*seed}
	if *seed == 0 {
		seeds = seeds[:0]
		for range *random {
			seeds = append(seeds, 1+rng.Uint64N(1e9))
		}
	}
	for _, s := range seeds {
		cases = append(cases, testCase{
			name:   fmt.Sprint(s),
			replay: fmt.Sprintf("go test ./tests/etcd -run TestConformance/random -seed %d", s),
			do:     func(r *run) { newGenerator(r, s).all() },

			keysHaveLeases: true,
		})
	}
	return cases
}

// generator makes calls that are likely to meet: few keys, few leases.
type generator struct {
	*run
	*rand.Rand
	compacted int64 // the last compaction, from the case's start
}

func newGenerator(r *run, seed uint64) *generator {
	return &generator{run: r, Rand: rand.New(rand.NewPCG(seed, 0))}
}

func (g *generator) all() {
	g.do("LeaseGrant TTL:600 ID:7")
	for range randomSteps {
		switch n := g.IntN(26); {
		case n < 6:
			g.do("Put " + g.put())
		case n < 8:
			g.do("DeleteRange " + g.del())
		case n < 11:
			g.do("Range " + g.get())
		case n < 12:
			g.do("RangeStream " + g.keys() + g.maybe(" limit:2") + g.maybe(" keys_only:true") + g.revision())
		case n < 16:
			g.do("Txn " + g.txn(txnDepth))
		case n >= 20:
			g.do("Txn " + g.nestedTxn(nestedDepth))
		case n < 17:
			g.do(g.one("LeaseGrant TTL:600", "LeaseRevoke", "LeaseTimeToLive keys:true") + fmt.Sprintf(" ID:%d", 7+g.IntN(2)))
		case n < 19:
			g.do("watch " + g.watch())
		default:
			g.compact()
		}
	}
	g.do(`watch key:"a"`) // without any there is no progress
	g.do("events")
}

func (g *generator) one(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *generator) maybe(s string) string { return g.one("", "", s) }

func (g *generator) key() string {
	return fmt.Sprintf("key:%q", g.one("a", "a", "a/", "a/b", "a/b/c", "b", "b/", "c"))
}

func (g *generator) keys() string {
	return g.key() + g.one("", "", ` range_end:"b"`, ` range_end:"c"`, ` range_end:"a/c"`, ` range_end:"\000"`)
}

func (g *generator) value() string { return fmt.Sprintf(" value:%q", g.one("1", "2", "3", "")) }

// now is the present revision, from the case's start: the same on both servers,
// or the case has failed already.
func (g *generator) now() int64 { return g.present() - g.normal.base }

// revision is most often none, else any that there may be or not.
func (g *generator) revision() string {
	if g.IntN(3) > 0 {
		return ""
	}
	return fmt.Sprintf(" revision:@%d", g.Int64N(g.now()+2))
}

func (g *generator) put() string {
	return g.key() + g.one(g.value(), g.value(), g.value(), g.value(), g.value(), " ignore_value:true") + g.one("", "", "", "", " lease:7", " lease:7", " lease:8", " ignore_lease:true") + g.maybe(" prev_kv:true")
}

func (g *generator) del() string { return g.keys() + g.maybe(" prev_kv:true") }

func (g *generator) get() string {
	return g.keys() + g.revision() + g.maybe(fmt.Sprintf(" limit:%d", g.IntN(4))) + g.maybe(" sort_order:"+g.one("ASCEND", "DESCEND")) +
		g.maybe(" sort_target:"+g.one("VERSION", "CREATE", "MOD", "VALUE")) + g.maybe(g.one(" keys_only:true", " count_only:true")) +
		g.maybe(fmt.Sprintf(" %s:@%d", g.one("min_mod_revision", "max_mod_revision"), g.Int64N(20))) +
		g.maybe(fmt.Sprintf(" %s:@%d", g.one("min_create_revision", "max_create_revision"), g.Int64N(20))) + g.maybe(" serializable:true")
}

func (g *generator) txn(depth int) string {
	var parts []string
	for range g.IntN(3) {
		target := g.one("VERSION version", "CREATE create_revision", "MOD mod_revision", "VALUE value", "LEASE lease")
		operand := fmt.Sprint(g.IntN(3))
		switch {
		case strings.HasSuffix(target, "revision"):
			operand = fmt.Sprint("@", g.Int64N(20))
		case strings.HasPrefix(target, "VALUE"):
			operand = `"` + operand + `"`
		}
		parts = append(parts, fmt.Sprintf("compare:{%s result:%s target:%s:%s}", g.keys(), g.one("EQUAL", "NOT_EQUAL", "GREATER", "LESS"), target, operand))
	}
	for range 1 + g.IntN(3) {
		parts = append(parts, fmt.Sprintf("%s:{%s}", g.one("success", "failure"), g.operation(depth)))
	}
	return strings.Join(parts, " ")
}

func (g *generator) operation(depth int) string {
	switch n := g.IntN(8); {
	case n < 3:
		return "request_put:{" + g.put() + "}"
	case n < 4:
		// The range has an end: etcd crashes if a transaction deletes a key, and then puts it with ignore_value.
		// nestedTxn has the ranges without an end.
		return "request_delete_range:{" + g.key() + g.maybe(` range_end:"b"`) + g.maybe(" prev_kv:true") + "}"
	case n < 6 || depth == 0:
		return "request_range:{" + g.get() + "}"
	default:
		return "request_txn:{" + g.txn(depth-1) + "}"
	}
}

// nestedTxn draws a transaction of mostly nested ones, which often write a key more than once. While lease 7
// exists, whether it fails does not depend on the state.
func (g *generator) nestedTxn(depth int) string {
	var parts []string
	if g.IntN(3) == 0 {
		parts = append(parts, fmt.Sprintf("compare:{%s result:%s target:VERSION version:%d}", g.keys(), g.one("EQUAL", "GREATER", "LESS"), g.IntN(3)))
	}
	for range 1 + g.IntN(1+depth) {
		var op string
		switch n := g.IntN(5); {
		case depth > 0 && g.IntN(4) > 0:
			op = "request_txn:{" + g.nestedTxn(g.IntN(depth)) + "}"
		case n < 2:
			op = "request_put:{" + g.key() + g.value() + g.maybe(" lease:7") + g.maybe(" prev_kv:true") + "}"
		case n < 4:
			op = "request_delete_range:{" + g.del() + "}"
		default:
			op = "request_range:{" + g.keys() + "}"
		}
		parts = append(parts, fmt.Sprintf("%s:{%s}", g.one("success", "success", "success", "failure"), op))
	}
	return strings.Join(parts, " ")
}

// watch begins in what is not compacted: what is canceled for that is another
// case, and keeps etcd from reporting progress.
func (g *generator) watch() string {
	start := ""
	if now := g.now(); now > g.compacted && g.IntN(2) == 0 {
		start = fmt.Sprintf(" start_revision:@%d", g.compacted+1+g.Int64N(now-g.compacted))
	}
	return g.keys() + start + g.maybe(" prev_kv:true") + g.maybe(" fragment:true") + g.maybe(" progress_notify:true") + g.maybe(" filters:"+g.one("NOPUT", "NODELETE"))
}

// compact lets watches come to the present first, for the same reason.
func (g *generator) compact() {
	g.do(`watch key:"a"`)
	g.do("events")
	if revision := g.Int64N(g.now() + 2); revision > 0 {
		g.do(fmt.Sprintf("Compact revision:@%d", revision))
		if revision <= g.now() {
			g.compacted = max(g.compacted, revision)
		}
	}
}
