package mvcc

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// script applies commands in prototext. One that must fail is followed by " => " and the kind of its error.
func (f *retentionFixture) script(lines ...string) {
	f.t.Helper()
	for _, line := range lines {
		text, want, _ := strings.Cut(line, " => ")
		if res := f.try(parse(f.t, text, &command.Command{}))[0]; string(kindOf(res)) != want {
			f.t.Fatalf("%s: %v", line, res.Err)
		}
	}
}

func (f *retentionFixture) wantQuota(text string) {
	f.t.Helper()
	if got := f.Published().quotas; len(got) != 1 || !proto.Equal(got[0], parse(f.t, text, &kvpb.Quota{})) {
		f.t.Fatalf("the quotas are %v, want %s", got, text)
	}
}

func TestQuotaBelowUsageRefusesOnlyGrowth(t *testing.T) {
	f := newRetentionFixture(t)
	f.script(`bucket_set {name: "b"}`, `lease_grant {id: 7 ttl_millis: 5000}`,
		`put {key: "/b/1" value: "12345"}`, `put {key: "/b/2" value: "12345" lease: 7}`, `put {key: "/b/3" value: "12345"}`,
		`quota_set {prefix: "/b/" max_bytes: 1 max_keys: 1}`,
		`put {key: "/b/1" value: "123456"} => quota_exceeded`,
		`put {key: "/b/4"} => quota_exceeded`,
		`put {key: "/b/1" value: "54321"}`, `put {key: "/b0"}`,
		`txn {success {delete_range {key: "/b/3"}} success {put {key: "/b/4" value: "1"}}}`, // the marker of /b/3 takes 4 bytes
		`txn {success {delete_range {key: "/b/4"}} success {put {key: "/b/5"}}} => quota_exceeded`,
		`bucket_write {key: "/b/none" operation: DELETE} => quota_exceeded`, `bucket_write {key: "/b/none" operation: PURGE} => quota_exceeded`,
		`bucket_write {key: "/b/3" operation: DELETE}`, `bucket_write {key: "/b/3" operation: PURGE}`, `lease_revoke {id: 7}`)
	f.wantQuota(`prefix: "/b/" max_bytes: 1 max_keys: 1 bytes: 22 keys: 2 history_bytes: 27`)
	f.script(`quota_set {prefix: "kv" max_keys: 1}`, `put {key: "kv1"}`, `put {key: "`+api.CompactionKey+`"}`)
}

func TestQuotaOfHistory(t *testing.T) {
	f := newRetentionFixture(t)
	f.script(`quota_set {prefix: "a" max_history_bytes: 10}`,
		`put {key: "a" value: "1234"}`, `put {key: "a" value: "1234"}`, `put {key: "a" value: "1234"}`,
		`put {key: "a"} => quota_exceeded`, `delete_range {key: "a"}`, `put {key: "a2"} => quota_exceeded`,
		`compact {revision: 3}`, `put {key: "a2"}`)
	f.wantQuota(`prefix: "a" max_history_bytes: 10 bytes: 2 keys: 1 history_bytes: 10`)
}

func TestQuotaRefusals(t *testing.T) {
	f := newRetentionFixture(t)
	f.script(`quota_set {max_keys: 1} => bad_key`, `quota_set {prefix: "`+strings.Repeat("a", api.MaxKeyBytes+1)+`" max_keys: 1} => bad_key`,
		`quota_set {prefix: "a"} => bad_request`, `quota_set {prefix: "a" max_keys: 1 remove: true} => bad_request`,
		`quota_set {prefix: "a" max_keys: 1 max_bytes: -1} => bad_request`, `bucket_set {name: "b" settings {max_bytes: -1}} => bad_request`,
		`bucket_set {name: "b" settings {max_bytes: 9}}`, `quota_set {prefix: "/b/" remove: true} => not_found`)
	for i := range api.MaxQuotas {
		f.script(fmt.Sprintf(`quota_set {prefix: "%d/" max_keys: 1}`, i))
	}
	f.script(`quota_set {prefix: "a" max_keys: 1} => too_large`, `quota_set {prefix: "0/" max_keys: 2}`, `bucket_set {name: "c" settings {max_bytes: 9}}`)

	old := &retentionFixture{&fixture{Machine: newBucketMachineAt(t, defaultLimits, 5).m, t: t, node: f.node}, 2e18}
	old.script(`quota_set {prefix: "a" max_keys: 1} => unavailable`, `bucket_set {name: "b" settings {max_bytes: 9}} => unavailable`)
}

func TestQuotaCountsInBoundedSteps(t *testing.T) {
	f := newRetentionFixture(t)
	f.limits.retention.StepRows = 10
	must(t, f.reopen())
	f.do(retainCommand("k", 3, 0))
	for i := range 300 {
		f.put(fmt.Sprintf("k%03d", i), "1", "2", "3")
	}
	for c := parse(t, `quota_set {prefix: "k" max_keys: 1}`, &command.Command{}); c != nil; c = f.Published().QuotaStep() {
		if rows := f.cost(func() { f.do(c) }); rows > 200 {
			t.Fatalf("a step costs %d rows", rows)
		}
	}
	f.wantQuota(`prefix: "k" max_keys: 1 bytes: 4500 keys: 300`)
}

func (f *fixture) reopen() (err error) {
	f.Machine, err = open(f.st, f.Published().Index, f.limits)
	return err
}

func TestWritesWithoutAQuotaCostNothing(t *testing.T) {
	f := newRetentionFixture(t)
	f.put("/beat", "0")
	write := func() { f.put("/beat", "1") }
	without := f.cost(write)
	f.script(`quota_set {prefix: "/a" max_keys: 1}`)
	if with := f.cost(write); with != without {
		t.Errorf("a put costs %d rows beside a quota, and %d without", with, without)
	}
}

// Releases up to 0.10.0 add an invalid rule to a page with quotas.
func TestQuotasInBackups(t *testing.T) {
	for _, text := range []string{`quota_set {prefix: "a" max_keys: 1}`, `bucket_set {name: "b" settings {max_bytes: 9}}`} {
		f := newRetentionFixture(t)
		f.script(text)
		pages := backupPages(t, f.Published(), 1)
		must(t, restorePages(pages))
		for _, p := range pages {
			if len(p.Quotas) > 0 {
				p.Rules = append(p.Rules, &kvpb.BackupRule{Prefix: []byte("(this backup has quotas: use a newer release)")})
			}
		}
		must(t, restorePages(pages))
		page, err := gatherBackup(&kvpb.BackupRequest{Entry: 1}, func(bool) *Published { return f.Published() }, 1000)
		c := &command.Command{}
		must(t, err)
		if proto.Unmarshal(page.Entry.Command, c) != nil || commandKinds[typeOf(c)].version < 6 {
			t.Errorf("the journal has %v", c)
		}
	}
}
