package etcd

import (
	"fmt"
	"slices"
	"strings"
)

// content makes keys whose orders by key, value, version and revisions all
// differ. @9 is the last revision.
const content = `
	Put key:"b" value:"4"
	Put key:"a/2" value:"1"
	Put key:"a" value:"3"
	Put key:"a/1" value:"5"
	Put key:"b" value:"2"
	Put key:"a" value:"7"
	DeleteRange key:"a/2"
	Put key:"a/2" value:"6"
	Put key:"\377" value:"\000\377"
	`

// ranges of keys in all forms, by what they are.
var ranges = [][2]string{
	{"one key", `key:"a"`},
	{"no such key", `key:"a/3"`},
	{"from to", `key:"a" range_end:"b"`},
	{"prefix", `key:"a/" range_end:"a0"`},
	{"from a key on", `key:"a/2" range_end:"\000"`},
	{"everything", `key:"\000" range_end:"\000"`},
	{"backwards", `key:"b" range_end:"a"`},
	{"empty", `key:"a" range_end:"a"`},
	{"beyond all keys", `key:"\377\377" range_end:"\377\377\377"`},
}

// cross is every way to take one of each list, the first ones slowest.
func cross(lists ...[]string) []string {
	all := []string{""}
	for _, list := range lists {
		var longer []string
		for _, start := range all {
			for _, end := range list {
				longer = append(longer, strings.TrimSpace(start+" "+end))
			}
		}
		all = longer
	}
	return all
}

// lines are a script of one call for each of the requests.
func lines(rpc string, requests []string) string {
	return rpc + " " + strings.Join(requests, "\n"+rpc+" ") + "\n"
}

var rangeCases = slices.Concat(rangeTable(), []testCase{
	{name: "empty store", script: `
		Range key:"a"
		Range key:"\000" range_end:"\000"`},
	{name: "header tells of the present", script: content + `
		Range key:"a" revision:@1
		Range key:"a" revision:@3
		DeleteRange key:"none"
		Range key:"a"`},
	{name: "every revision", script: content + lines("Range", cross(
		[]string{`key:"\000" range_end:"\000"`, `key:"a"`, `key:"a/2"`},
		[]string{"revision:@0", "revision:@1", "revision:@2", "revision:@6", "revision:@7", "revision:@8", "revision:@9", "revision:-1"}))},
	{name: "future revision", script: content + `
		Range key:"a" revision:@10
		Range key:"a" revision:@10 serializable:true
		Range key:"a" revision:@10 count_only:true
		RangeStream key:"a" revision:@10`},
	{name: "compacted revision", script: content + `
		Compact revision:@5
		Range key:"a" revision:@4
		Range key:"a" revision:@4 serializable:true
		Range key:"a" revision:@4 keys_only:true
		Range key:"a" revision:@5
		Range key:"a" revision:@6
		RangeStream key:"a" revision:@4
		RangeStream key:"a" revision:@5`},
	{name: "mistakes", script: `
		Range
		Range range_end:"b"
		Range key:"a" sort_order:7
		Range key:"a" sort_target:7
		Range key:"a" sort_order:-1
		Range sort_order:7 revision:@99
		Range key:"a" sort_order:7 revision:@99
		RangeStream
		RangeStream key:"a" sort_order:7`},
	{name: "revision filters", script: content + lines("Range", cross(
		[]string{`key:"\000" range_end:"\000"`},
		[]string{"min_mod_revision:@5", "max_mod_revision:@5", "min_create_revision:@3", "max_create_revision:@3", "min_mod_revision:@4 max_mod_revision:@6", "min_mod_revision:@8 max_create_revision:@8", "min_mod_revision:@99"},
		[]string{"", "limit:1", "count_only:true", "sort_order:DESCEND sort_target:MOD limit:2"}))},
	{name: "filters and old revisions", script: content + lines("Range", cross(
		[]string{`key:"\000" range_end:"\000" revision:@6`},
		[]string{"min_mod_revision:@5", "max_mod_revision:@5", "min_create_revision:@3", "max_create_revision:@3"},
		[]string{"", "limit:1"}))},
	{name: "lease on a key", script: `
		LeaseGrant TTL:600 ID:7
		Put key:"a" value:"1" lease:7
		Range key:"a"
		Range key:"a" keys_only:true`, differs: []difference{{`Range key:"a" keys_only:true`, "etcd has the lease before 3.7, and programs rely on it",
		`@1 kvs:{key:"a" create_revision:@1 mod_revision:@1 version:1} count:1`, `@1 kvs:{key:"a" create_revision:@1 mod_revision:@1 version:1 lease:7} count:1`}}},
	{name: "keys-only ranges have leases", keysHaveLeases: true, script: `
		LeaseGrant TTL:600 ID:7
		Put key:"a" value:"1" lease:7
		Txn success:{request_txn:{success:{request_range:{key:"a" keys_only:true}}}}
		Range key:"a" keys_only:true sort_target:VALUE
		Range key:"a" keys_only:true sort_order:DESCEND
		Range key:"a" keys_only:true min_mod_revision:@1
		RangeStream key:"a" keys_only:true`},
	{name: "equal values keep the order of keys", script: `
		Put key:"d" value:"1"
		Put key:"b" value:"1"
		Put key:"c" value:"0"
		Put key:"a" value:"1"
		` + lines("Range", cross([]string{`key:"a" range_end:"z"`}, []string{"sort_target:VALUE", "sort_target:VERSION", "sort_target:VALUE sort_order:DESCEND", "sort_target:VERSION sort_order:DESCEND"}, []string{"", "limit:2"}))},
	{name: "keys in the order of their bytes", script: `
		Put key:"a"
		Put key:"A"
		Put key:"a b"
		Put key:"a.b"
		Put key:"a/b"
		Put key:"a:b"
		Put key:"a*b>c"
		Put key:"\303\251"
		Put key:"\000"
		Put key:"\000\000"
		Put key:"a\000"
		Put key:"/"
		Put key:"//"
		Put key:"~"
		Put key:"%"
		Range key:"\000" range_end:"\000"
		Range key:"\000"
		Range key:"a" range_end:"a\000"
		Range key:"a" range_end:"a\000\000"
		Range key:"/" range_end:"0"`},
	{name: "pages", script: content + `
		Range key:"a" range_end:"c" limit:2 revision:@9
		Range key:"a/1\000" range_end:"c" limit:2 revision:@9
		Range key:"a/2\000" range_end:"c" limit:2 revision:@9
		Range key:"b\000" range_end:"c" limit:2 revision:@9`},
	{name: "stream", script: content + lines("RangeStream", cross(
		[]string{`key:"a"`, `key:"a" range_end:"b"`, `key:"\000" range_end:"\000"`, `key:"none"`},
		[]string{"", "limit:1", "limit:2 revision:@6", "keys_only:true", "count_only:true", "serializable:true"})) + lines("RangeStream", []string{
		`key:"a" sort_order:ASCEND`, `key:"a" sort_order:DESCEND`, `key:"a" sort_target:MOD`, `key:"a" min_mod_revision:@1`, `key:"a" max_create_revision:@1`})},
	{name: "stream of many keys", do: func(r *run) {
		for _, chunk := range []string{"a", "b", "c"} {
			var ops []string
			for i := range 100 {
				ops = append(ops, putOp(chunk+string(rune('0'+i/10))+string(rune('0'+i%10)), strings.Repeat("x", 10*i)))
			}
			r.do("Txn " + strings.Join(ops, " "))
		}
		r.do(`
			RangeStream key:"a" range_end:"d"
			RangeStream key:"a" range_end:"d" limit:150
			RangeStream key:"a" range_end:"d" keys_only:true
			Range key:"a" range_end:"d" limit:150
			Range key:"a" range_end:"d" count_only:true`)
	}},
	{name: "serializable reads see what was written before", do: func(r *run) {
		for i := range 50 {
			r.do(fmt.Sprintf(`
				Put key:"a" value:"%d"
				Range key:"a" serializable:true`, i))
		}
	}},
	{name: "a large answer", do: func(r *run) {
		for _, key := range []string{"a", "b", "c", "d"} {
			r.do(`Put key:"` + key + `" value:"` + strings.Repeat(key, 1<<20) + `"`)
		}
		r.do(`
			Range key:"a" range_end:"e"
			Range key:"a" range_end:"e" sort_order:DESCEND
			Range key:"a" range_end:"e" keys_only:true
			RangeStream key:"a" range_end:"e"
			Txn success:{request_range:{key:"a" range_end:"e"}}`)
	}},
})

// rangeTable is each form of a range with each order, limit and form of answer.
func rangeTable() (cases []testCase) {
	for _, keys := range ranges {
		for _, target := range []string{"KEY", "VERSION", "CREATE", "MOD", "VALUE"} {
			requests := cross([]string{keys[1]}, []string{"sort_target:" + target},
				[]string{"", "sort_order:ASCEND", "sort_order:DESCEND"}, []string{"", "limit:1", "limit:3", "limit:-1"})
			requests = append(requests, cross([]string{keys[1] + " sort_target:" + target}, []string{"keys_only:true", "count_only:true", "keys_only:true count_only:true", "serializable:true", "revision:@6"}, []string{"", "limit:2"})...)
			cases = append(cases, testCase{name: keys[0] + " by " + target, script: content + lines("Range", requests)})
		}
	}
	return cases
}
