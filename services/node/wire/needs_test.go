package wire

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

func show(a auth.Need) string {
	does, keys := "read", fmt.Sprintf("%q", a.Key)
	if a.Root {
		return "root"
	}
	if a.Backup {
		return "backup"
	}
	if a.Any {
		does = "any of"
	}
	if a.Write {
		does = "write"
	}
	if len(a.End) > 0 {
		keys += fmt.Sprintf("-%q", a.End)
	}
	if a.Lease != 0 {
		keys = fmt.Sprint("lease ", a.Lease)
	}
	return does + " " + keys
}

// Every operation says what it needs: a new one is to be added here.
func TestNeedsOfEveryOperation(t *testing.T) {
	aBatch, err := proto.Marshal(&kvpb.Batch{Parts: []*kvpb.BatchPart{{Subject: api.SubjectGet + "a"}}})
	must.OK(t, err)
	const contender = `read "q/"-"q0", write "q/0000000000000007"`
	requests := map[string]struct{ key, body, want string }{
		"get":             {"a", ``, `read "/a"`},
		"list":            {".a", ``, `read "/a/"-"/a0"`},
		"range":           {"", `{"key":"a","range_end":"b"}`, `read "a"-"b"`},
		"feed":            {"", `{"key":"a","range_end":"b"}`, `read "a"-"b"`},
		"feed-leader":     {"", `{"key":"a"}`, `read "a"`},
		"feed-fanout":     {"", ``, `read "\x00"-"\x00"`},
		"put":             {"a", `value`, `write "/a"`},
		"delete":          {"a", ``, `write "/a"`},
		"delete-range":    {"", `{"key":"a","range_end":"b","prev":true}`, `read "a"-"b", write "a"-"b"`},
		"txn":             {"", `{"if":[{"key":"a","version":1}],"then":[{"txn":{"then":[{"get":{"key":"b"}}]}}],"else":[{"put":{"key":"c"}}]}`, `read "a", read "b", write "c"`},
		"lock":            {"~.q", `{"lease":"0000000000000007"}`, contender},
		"unlock":          {"~.q", `{"lease":"0000000000000007"}`, contender},
		"campaign":        {"", `{"name":"q","lease":"0000000000000007"}`, contender},
		"proclaim":        {"", `{"name":"q","lease":"0000000000000007","fence":1}`, contender},
		"resign":          {"", `{"name":"q","lease":"0000000000000007"}`, contender},
		"leader":          {"", `{"name":"q"}`, `read "q/"-"q0"`},
		"observe":         {"", `{"name":"q"}`, `read "q/"-"q0"`},
		"bucket-write":    {"", `{"key":"/a/x","expected_revision":0}`, `read "/a/x", write "/a/x"`},
		"bucket-get":      {"", `{"bucket":"a","key":"/a/x"}`, `read "/a/x"`},
		"bucket-entries":  {"", `{"bucket":"a","filters":[{"key":"/a/x*"},{"key":"/a/y/*/z"}]}`, `read "/a/x*", read "/a/y/"-"/a/y0"`},
		"bucket-info":     {"", `{"name":"a"}`, `any of "/a/"-"/a0"`},
		"bucket-list":     {"", ``, ``},
		"bucket-set":      {"", `{"name":"a"}`, `read "/a/"-"/a0", write "/a/"-"/a0"`},
		"bucket-purge":    {"", `{"bucket":"a","filter":"/a/x"}`, `read "/a/x", write "/a/x"`},
		"bucket-delete":   {"", `{"bucket":"a"}`, `read "/a/"-"/a0", write "/a/"-"/a0"`},
		"lease-revoke":    {"", `{"id":"0000000000000007"}`, `write lease 7`},
		"lease-info":      {"", `{"id":"0000000000000007","keys":true}`, `read lease 7`},
		"lease-grant":     {"", `{"ttl":"5s"}`, ``},
		"lease-keepalive": {"", `{"ids":["0000000000000007"]}`, `write lease 7`},
		"lease-list":      {"", ``, `read "\x00"-"\x00"`},
		"compact":         {"", `{"revision":1}`, `root`},
		"versions":        {"", `{"key":"a","range_end":"b"}`, `read "a"-"b"`},
		"range-at":        {"", `{"key":"a","range_end":"b","revision":1}`, `read "a"-"b"`},
		"retention-list":  {"", ``, `read "\x00"-"\x00"`},
		"retention-set":   {"", `{"prefix":"a","versions":1}`, `root`},
		"retention-purge": {"", `{"key":"a","range_end":"b"}`, `root`},
		"sizes":           {"", `{"prefix":"a","from":"ab"}`, `read "a"-"b"`},
		"quota-list":      {"", ``, ``},
		"quota-set":       {"", `{"prefix":"a","max_keys":1}`, `root`},
		"move-leader":     {"", `{"to":"node-1"}`, `root`},
		"backup":          {"", ``, `backup, read "\x00"-"\x00"`},
		"defragment":      {"node-1", ``, `root`},
		"clients":         {"", ``, `root`},
		"disconnect":      {"", `{"id":"node-1:7"}`, `root`},
		"gateway":         {"", `{"id":"a.etcd"}`, ``},
		"member-list":     {"", ``, ``},
		"member-add":      {"", `{"peer_address":"a:1"}`, `root`},
		"member-remove":   {"", `{"name":"a"}`, `root`},
		"member-promote":  {"", `{"name":"a"}`, `root`},
		"member-update":   {"", `{"name":"a"}`, `root`},
		"auth-status":     {"", ``, ``},
		"auth-list":       {"", ``, `root`},
		"auth-change":     {"", `{"changes":[{"add_role":{"name":"r"}}]}`, `root`},
		"login":           {"", `{"name":"alice","password":"x"}`, ``},
		"status":          {"", ``, ``},
		"batch":           {"", string(aBatch), ``},
		"batch-leader":    {"", string(aBatch), ``},
	}
	for _, op := range append(Operations(), Status, Defragment, FeedLeader, FeedFanout) {
		c, known := requests[op.Name]
		if !known {
			t.Errorf("what does %s need?", op.Name)
			continue
		}
		m := &nats.Msg{Data: []byte(c.body), Header: nats.Header{}}
		if len(op.Subjects) > 0 {
			m.Subject = strings.TrimSuffix(op.Subjects[0], ">") + c.key
		}
		if c.body == string(aBatch) {
			m.Header.Set(api.HeaderContentType, api.ContentProtobuf)
		}
		r, err := op.Parse(m, "")
		if err != nil {
			t.Errorf("%s: %v", op.Name, err)
			continue
		}
		// Clients repeat what is not marked, so an effect without a mark could happen twice.
		_, users := r.Ask.(*kvpb.AuthChangeRequest) // its command is planned later
		members := strings.HasPrefix(op.Name, "member-") && op.Name != "member-list" || op.Name == "disconnect"
		if traits := ops.Of(r.Ask); traits.Has(ops.Write) != (r.Command != nil || users) || traits.Has(ops.Once) != members {
			t.Errorf("%s: Write and Once in its row of libs/shared/ops do not match what it does", op.Name)
		}
		var needs []string
		for _, n := range r.Needs() {
			needs = append(needs, show(n))
		}
		if got := strings.Join(needs, ", "); got != c.want {
			t.Errorf("%s needs %s, not %s", op.Name, got, c.want)
		}
	}
}
