package etcd

import (
	"fmt"
	"slices"
	"strings"
)

// Operations of transactions, in the branch that is taken without compares.
func putOp(key, value string) string {
	return fmt.Sprintf(`success:{request_put:{key:%q value:%q}}`, key, value)
}

var txnCases = slices.Concat(compareTable(), duplicateTable(), []testCase{
	{name: "empty", script: `
		Txn
		Txn compare:{key:"a" target:VERSION version:0}
		Txn compare:{key:"a" target:VERSION version:1}`},
	{name: "one revision", script: `
		Txn success:{request_put:{key:"a" value:"1"}} success:{request_put:{key:"b" value:"2"}} success:{request_range:{key:"a" range_end:"c"}} success:{request_put:{key:"c" value:"3"}}
		Range key:"a" range_end:"d"`},
	{name: "reads see earlier writes", script: `
		Put key:"a" value:"1"
		Txn success:{request_range:{key:"a"}} success:{request_put:{key:"a" value:"2" prev_kv:true}} success:{request_range:{key:"a"}}
		Txn success:{request_delete_range:{key:"a" prev_kv:true}} success:{request_range:{key:"a"}}
		Txn success:{request_put:{key:"a" value:"3"}} success:{request_range:{key:"a" keys_only:true}} success:{request_range:{key:"a" count_only:true}}`},
	{name: "reads of the past", script: `
		Put key:"a" value:"1"
		Put key:"a" value:"2"
		Txn success:{request_range:{key:"a" revision:@1}} success:{request_put:{key:"a" value:"3"}} success:{request_range:{key:"a" revision:@2}}
		Txn success:{request_range:{key:"a" revision:@9}}
		Txn success:{request_put:{key:"a" value:"4"}} success:{request_range:{key:"a" revision:@4}}
		Txn success:{request_put:{key:"a" value:"4"}} success:{request_range:{key:"a" revision:@9}}
		Compact revision:@3
		Txn success:{request_range:{key:"a" revision:@1}}
		Txn success:{request_put:{key:"a" value:"4"}} success:{request_range:{key:"a" revision:@1}}
		Txn failure:{request_range:{key:"a" revision:@1}}
		Range key:"a"`},
	{name: "a delete that finds nothing", script: `
		Txn success:{request_delete_range:{key:"a"}}
		Txn success:{request_delete_range:{key:"a" range_end:"b" prev_kv:true}}
		Range key:"a"`},
	{name: "then and else", script: `
		Txn compare:{key:"a" target:VERSION version:0} success:{request_put:{key:"a" value:"1"}} failure:{request_range:{key:"a"}}
		Txn compare:{key:"a" target:VERSION version:0} success:{request_put:{key:"a" value:"1"}} failure:{request_range:{key:"a"}}
		Txn compare:{key:"a" target:VERSION version:1} compare:{key:"b" target:VERSION version:1} success:{request_put:{key:"a" value:"2"}} failure:{request_delete_range:{key:"a"}}
		Range key:"a"`},
	{name: "create, update and delete as Kubernetes does", script: `
		Txn compare:{key:"a" target:MOD mod_revision:0} success:{request_put:{key:"a" value:"1"}}
		Txn compare:{key:"a" target:MOD mod_revision:0} success:{request_put:{key:"a" value:"1"}}
		Txn compare:{key:"a" target:MOD mod_revision:@1} success:{request_put:{key:"a" value:"2"}} failure:{request_range:{key:"a"}}
		Txn compare:{key:"a" target:MOD mod_revision:@1} success:{request_put:{key:"a" value:"3"}} failure:{request_range:{key:"a"}}
		Txn compare:{key:"a" target:MOD mod_revision:@1} success:{request_delete_range:{key:"a"}} failure:{request_range:{key:"a"}}
		Txn compare:{key:"a" target:MOD mod_revision:@2} success:{request_delete_range:{key:"a"}} failure:{request_range:{key:"a"}}
		Txn compare:{key:"a" target:MOD mod_revision:@2} success:{request_delete_range:{key:"a"}} failure:{request_range:{key:"a"}}`},
	{name: "compares of ranges", script: content + lines("Txn", cross([]string{
		`compare:{key:"a" range_end:"b" target:VERSION result:GREATER version:0}`,
		`compare:{key:"a" range_end:"b" target:VERSION result:GREATER version:1}`,
		`compare:{key:"a" range_end:"b" target:MOD result:LESS mod_revision:@9}`,
		`compare:{key:"a" range_end:"b" target:VALUE result:NOT_EQUAL value:"5"}`,
		`compare:{key:"x" range_end:"z" target:VERSION result:EQUAL version:0}`,
		`compare:{key:"x" range_end:"z" target:VERSION result:GREATER version:0}`,
		`compare:{key:"x" range_end:"z" target:VALUE result:EQUAL value:"1"}`,
		`compare:{key:"a/" range_end:"\000" target:CREATE result:GREATER create_revision:@1}`,
		`compare:{key:"\000" range_end:"\000" target:LEASE result:EQUAL lease:0}`,
		`compare:{key:"b" range_end:"a" target:VERSION result:EQUAL version:0}`,
	}))},
	{name: "nested", script: content + `
		Txn success:{request_txn:{compare:{key:"a" target:VERSION version:2} success:{request_put:{key:"c" value:"1"}} failure:{request_put:{key:"d" value:"1"}}}} success:{request_range:{key:"b" range_end:"e"}}
		Txn success:{request_put:{key:"n" value:"1"}} success:{request_txn:{compare:{key:"n" target:VERSION version:0} success:{request_range:{key:"n"}}}}
		Txn success:{request_put:{key:"m" value:"1"}} success:{request_txn:{compare:{key:"m" target:VERSION version:1} success:{request_range:{key:"m"}} failure:{request_range:{key:"a"}}}}
		Txn success:{request_txn:{success:{request_txn:{success:{request_txn:{success:{request_put:{key:"deep" value:"1"}}}}}}}}
		Txn success:{request_txn:{}}
		Txn success:{request_txn:{compare:{key:"a" target:VERSION version:99} failure:{request_delete_range:{key:"a" range_end:"b" prev_kv:true}}}}
		Range key:"\000" range_end:"\000"`},
	{name: "mistakes", script: `
		Txn compare:{target:VERSION version:0}
		Txn success:{}
		Txn failure:{}
		Txn success:{request_put:{}}
		Txn success:{request_range:{}}
		Txn success:{request_delete_range:{}}
		Txn failure:{request_put:{}}
		Txn success:{request_range:{key:"a" sort_order:7}}
		Txn success:{request_range:{key:"a" sort_target:7}}
		Txn success:{request_put:{key:"a" value:"1" ignore_value:true}}
		Txn success:{request_put:{key:"a" lease:7 ignore_lease:true}}
		Txn success:{request_txn:{success:{request_put:{}}}}
		Txn success:{request_txn:{compare:{}}}
		Txn success:{request_put:{key:"a"}} success:{request_put:{key:"a"}} failure:{request_put:{}}
		Txn compare:{} success:{request_put:{key:"a"}} success:{request_put:{key:"a"}}
		Range key:"a"`},
	{name: "mistakes that the store finds", script: `
		Txn success:{request_put:{key:"a" value:"1" lease:7}}
		Txn success:{request_put:{key:"a" ignore_value:true}}
		Txn success:{request_put:{key:"a" ignore_lease:true}}
		Txn success:{request_put:{key:"b" value:"1"}} success:{request_put:{key:"a" ignore_value:true}}
		Txn failure:{request_put:{key:"a" value:"1" lease:7}}
		Txn success:{request_txn:{success:{request_put:{key:"a" ignore_value:true}}}}
		Txn success:{request_put:{key:"a" value:"1"}} success:{request_txn:{success:{request_put:{key:"b" ignore_value:true}}}}
		Range key:"a" range_end:"c"`},
	{name: "put and deleted", script: rewrites(putAndDeleteAll, putAndDeleteNested)},
	{name: "deleted and put", script: rewrites("Txn "+deleteFromA+putOp("a", "2"), "Txn "+deleteFromA+putOp("a", "3")+" "+deleteFromA)},
	{name: "compares that there are not", script: `
		Txn compare:{key:"a" target:9 result:EQUAL}
		Txn compare:{key:"a" target:VERSION result:9}`, differs: []difference{
		{`Txn compare:{key:"a" target:9 result:EQUAL}`, "etcd takes them for true", `@0 succeeded:true`, `error InvalidArgument: kvorum: unknown comparison 0 or target 9`},
		{`Txn compare:{key:"a" target:VERSION result:9}`, "etcd takes them for true", `@0 succeeded:true`, `error InvalidArgument: kvorum: unknown comparison 9 or target 0`},
	}},
	{name: "strange compares", script: content + `
		Txn compare:{key:"a" target:VERSION result:EQUAL}
		Txn compare:{key:"a" target:VALUE result:EQUAL}
		Txn compare:{key:"a" target:VERSION result:EQUAL value:"2"}
		Txn compare:{key:"a" target:MOD result:GREATER version:1}`},
	{name: "as many operations as may be", do: func(r *run) {
		for _, n := range []int{128, 129} {
			r.do("Txn " + many(n, `success:{request_put:{key:"%d" value:"1"}}`))
			r.do("Txn " + many(n, `failure:{request_put:{key:"%d" value:"1"}}`))
			r.do("Txn " + many(n, `compare:{key:"%d" target:VERSION version:9}`))
		}
		r.do("Txn " + many(127, `success:{request_put:{key:"%d" value:"1"}}`) + ` success:{request_txn:{}}`)
		r.do("Txn " + many(127, `success:{request_put:{key:"%d" value:"1"}}`) + ` success:{request_txn:{success:{request_put:{key:"x"}}}}`)
		r.do("Txn " + `success:{request_txn:{` + many(127, `success:{request_put:{key:"%d" value:"1"}}`) + `}}`)
		r.do("Txn " + `success:{request_txn:{` + many(128, `success:{request_put:{key:"%d" value:"1"}}`) + `}}`)
		r.do(`Range key:"0" range_end:"9" count_only:true`)
	}},
	{name: "leases", script: `
		LeaseGrant TTL:600 ID:7
		Txn success:{request_put:{key:"a" value:"1" lease:7}} success:{request_put:{key:"b" value:"1" lease:7}}
		Txn compare:{key:"a" target:LEASE lease:7} success:{request_put:{key:"a" value:"2"}}
		Txn compare:{key:"a" target:LEASE result:NOT_EQUAL lease:7} success:{request_put:{key:"b" ignore_lease:true value:"3"}}
		LeaseTimeToLive ID:7 keys:true
		LeaseRevoke ID:7
		Range key:"a" range_end:"c"`},
	{name: "too large", script: "Txn " + putOp("a", strings.Repeat("x", 800<<10)) + " " + putOp("b", strings.Repeat("x", 800<<10)) + `
		Range key:"a"`},
	{name: "serializable reads alone", script: content + `
		Txn success:{request_range:{key:"a" serializable:true}}
		Txn success:{request_range:{key:"a" serializable:true}} success:{request_range:{key:"b"}}
		Txn compare:{key:"a" target:VERSION version:2} success:{request_range:{key:"a" range_end:"b" limit:1}} failure:{request_range:{key:"b"}}`},
})

// etcd refuses most transactions that write a key twice, but accepts these.
const (
	deleteFromA        = `success:{request_delete_range:{key:"a" range_end:"\000" prev_kv:true}} `
	putAndDeleteAll    = `Txn success:{request_put:{key:"a"}} success:{request_delete_range:{key:"\000" range_end:"\000"}}`
	putAndDeleteNested = `Txn success:{request_txn:{success:{request_put:{key:"a"}}}} success:{request_txn:{success:{request_delete_range:{key:"a"}}}}`
)

// rewrites runs each transaction without and with the key a, and compares the events as they happen and
// from the history.
func rewrites(txns ...string) string {
	script := `LeaseGrant TTL:600 ID:7` + "\n" + `watch key:"a" range_end:"z" prev_kv:true` + "\n"
	for _, txn := range txns {
		script += txn + "\n" + `Put key:"a" value:"1" lease:7` + "\n" + txn + "\n" + `Range key:"a"` + "\nLeaseTimeToLive ID:7 keys:true\n"
	}
	return script + "events\n" + `watch key:"a" start_revision:@1 prev_kv:true` + "\nevents"
}

func many(n int, format string) string {
	var ops []string
	for i := range n {
		ops = append(ops, fmt.Sprintf(format, i))
	}
	return strings.Join(ops, " ")
}

// compareTable is every target and result, with values below, at and above the
// key's, and for a key that is not there.
func compareTable() (cases []testCase) {
	values := map[string][]string{
		"VERSION": {"version:0", "version:1", "version:2", "version:3"},
		"CREATE":  {"create_revision:0", "create_revision:@2", "create_revision:@3", "create_revision:@4"},
		"MOD":     {"mod_revision:0", "mod_revision:@5", "mod_revision:@6", "mod_revision:@7"},
		"VALUE":   {`value:""`, `value:"6"`, `value:"7"`, `value:"70"`},
		"LEASE":   {"lease:0", "lease:7"},
	}
	for _, target := range []string{"VERSION", "CREATE", "MOD", "VALUE", "LEASE"} {
		for _, result := range []string{"EQUAL", "GREATER", "LESS", "NOT_EQUAL"} {
			var requests []string
			for _, key := range []string{"a", "none"} {
				for _, value := range values[target] {
					requests = append(requests, fmt.Sprintf("compare:{key:%q target:%s result:%s %s}", key, target, result, value))
				}
			}
			cases = append(cases, testCase{name: target + " " + result, script: content + lines("Txn", requests)})
		}
	}
	return cases
}

// duplicateTable is every pair of writes that may touch the same key.
func duplicateTable() (cases []testCase) {
	writes := []string{
		`request_put:{key:"a"}`, `request_put:{key:"b"}`, `request_delete_range:{key:"a"}`, `request_delete_range:{key:"a" range_end:"b"}`,
		`request_txn:{success:{request_put:{key:"a"}}}`, `request_txn:{failure:{request_put:{key:"a"}}}`,
		`request_txn:{success:{request_put:{key:"a"}} failure:{request_put:{key:"a"}}}`,
		`request_txn:{success:{request_delete_range:{key:"a"}}}`, `request_delete_range:{key:"a" range_end:"\000"}`,
		`request_txn:{failure:{request_delete_range:{key:"a" range_end:"b"}}}`, `request_delete_range:{key:"b" range_end:"a"}`,
	}
	for i, first := range writes {
		var requests []string
		for _, second := range writes {
			requests = append(requests, "success:{"+first+"} success:{"+second+"}")
		}
		cases = append(cases, testCase{name: fmt.Sprintf("the same key twice %d", i+1), script: lines("Txn", requests) + lines("Txn", []string{"failure:{" + first + "} failure:{" + first + "}"})})
	}
	return cases
}
