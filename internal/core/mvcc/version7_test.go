package mvcc

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func fixtureAt(t *testing.T, version uint32) *retentionFixture {
	f := newFixture(t)
	f.Machine = newBucketMachineAt(t, defaultLimits, version).m
	return &retentionFixture{f, 2e18}
}

const putThenDelete = `txn {success {txn {success {put {key: "k" value: "transient"}}}} success {txn {success {delete_range {key: "k"}}}}}`

func TestVersion7IsRefusedBefore(t *testing.T) {
	f := fixtureAt(t, 6)
	f.script(putThenDelete+` => unavailable`, `txn {dry_run: true success {put {key: "k"}}} => unavailable`,
		`put {key: "k" bucket_owned: true} => unavailable`, `txn {failure {txn {success {put {key: "k" bucket_owned: true}}}}} => unavailable`,
		`txn {success {txn {dry_run: true}}} => bad_request`)
}

// The event of a put that its own revision deletes has the whole value, until the revision is compacted.
func TestTransientPut(t *testing.T) {
	f := newRetentionFixture(t)
	value := strings.Repeat("transient", stored.ChunkBytes/8)
	f.script(`put {key: "other"}`, `put {key: "k" value: "before"}`)
	c := parse(t, strings.Replace(putThenDelete, "transient", value, 1), &command.Command{})
	f.do(c, putCommand("other", nil)) // the revisions share a change record
	page, err := f.Published().Events(EventQuery{After: api.End(3), Key: []byte("k"), PrevKV: true})
	must(t, err)
	if e := page.Events; len(e) != 2 || string(e[0].Kv.Value) != value || e[0].Kv.Version != 2 || !isDelete(e[1]) || string(e[1].PrevKv.Value) != "before" {
		t.Fatalf("the events are %.100v", e)
	}
	if f.get("k", 4) != nil {
		t.Error("a range sees the key")
	}
	f.put("other", "1", "2")
	f.compact()
	must(t, f.reopen())
	must(t, f.PrepareTrim())
	for more := true; more; must(t, err) {
		more, err = f.Trim(1)
	}
	if n := f.stateKeys(stored.PrefixTransient); n > 0 {
		t.Errorf("%d rows of the put are left after its compaction", n)
	}
}

// The put and the delete each drop a retained version of their own, so a quota credits the oldest one only once.
func TestQuotaJudgesAllChangesOfAKey(t *testing.T) {
	const limit = 1100
	rewrite := func(size int) string {
		return strings.Replace(putThenDelete, "transient", strings.Repeat("v", size), 1)
	}
	// What stays besides the value: its key, the marker, and with three versions also the one with the value "2".
	for versions, rest := range map[int]int{2: 2, 3: 4} {
		f := newRetentionFixture(t)
		f.script(fmt.Sprintf(`retain {prefix: "k" versions: %d}`, versions), fmt.Sprintf(`quota_set {prefix: "k" max_bytes: %d}`, limit))
		f.put("k", []string{strings.Repeat("v", 1000), "1", "2"}[:versions]...)
		f.script(rewrite(limit-rest+1)+` => quota_exceeded`, rewrite(limit-rest))
		list, err := f.Published().Quotas(nil)
		must(t, err)
		if used := list.Quotas[0].Bytes; used != limit {
			t.Errorf("with %d versions, the usage is %d bytes", versions, used)
		}
	}
}

func TestRestoredKeyReturnsToItsBucket(t *testing.T) {
	f := newRetentionFixture(t)
	f.script(`bucket_set {name: "b" settings {history: 5}}`, `bucket_write {key: "/b/own" value: "1"}`, `put {key: "/b/adopted" value: "1"}`,
		`delete_range {key: "/b/" range_end: "/b0"}`)
	f.compact()
	then, err := f.Published().RangeAt(&kvpb.RangeAtRequest{Key: []byte("/b/"), RangeEnd: []byte("/b0"), Revision: 3}, 0)
	must(t, err)
	for _, kv := range then.Kvs {
		f.script(fmt.Sprintf(`put {key: %q bucket_owned: %t}`, kv.Key, kv.BucketOwned))
	}
	f.script(`put {key: "/b/adopted" bucket_owned: true}`, // it exists, so it stays adopted
		`put {key: "/c/early" bucket_owned: true}`, `bucket_set {name: "c"}`, `bucket_delete {bucket: "b"}`, `bucket_delete {bucket: "c"}`)
	if len(then.Kvs) != 2 || f.get("/b/own", 0) != nil || f.get("/b/adopted", 0) == nil || f.get("/c/early", 0) == nil {
		t.Errorf("of %v, the deletion leaves %v, %v and %v", then.Kvs, f.get("/b/own", 0), f.get("/b/adopted", 0), f.get("/c/early", 0))
	}
}

func TestBucketPurgesRemoveRememberedValues(t *testing.T) {
	read := func(key string) *command.Command {
		text := fmt.Sprintf(`msg_id: %q request_hash: "h" txn {success {range {key: %q}} success {put {key: "reader"}}}`, key, key)
		return parse(t, text, &command.Command{})
	}
	for purge, othersToo := range map[string]bool{
		`bucket_write {key: "/b/x/1" operation: PURGE}`: false,
		`bucket_purge {bucket: "b" filter: "/b/*/1"}`:   false,
		`bucket_purge {bucket: "b"}`:                    true,
		`bucket_delete {bucket: "b"}`:                   true,
	} {
		for _, version := range []uint32{6, 7} {
			f := fixtureAt(t, version)
			f.script(`bucket_set {name: "b"}`, `bucket_write {key: "/b/x/1" value: "secret"}`, `bucket_write {key: "/b/x/2" value: "other"}`)
			f.do(read("/b/x/1"), read("/b/x/2"))
			f.script(purge)
			purged, other := f.do(read("/b/x/1")), f.do(read("/b/x/2"))
			removes := version == 7
			if !purged.Duplicate || !other.Duplicate || strings.Contains(fmt.Sprint(purged.Response), "secret") == removes || other.Omitted != (removes && othersToo) {
				t.Errorf("version %d, after %s: %+v and %+v", version, purge, purged, other)
			}
		}
	}
}

func TestExpiredKeysAreNotCounted(t *testing.T) {
	for settings, want := range map[string]int64{`ttl_millis: 100000`: 0, `ttl_millis: 100000 expiry_marker_millis: 100000`: 1} {
		f := newRetentionFixture(t)
		f.script(`bucket_set {name: "b" settings {`+settings+`}}`, `bucket_write {key: "/b/k" value: "1"}`, `expire {keys {key: "/b/k" mod_revision: 2}}`)
		must(t, f.reopen())
		info, err := f.Published().BucketInfo(auth.System, &kvpb.BucketInfoRequest{Name: "b"})
		must(t, err)
		if s := info.Bucket.State; s.Entries != want || s.Keys != want || s.Bytes != want*int64(len("/b/k")) {
			t.Errorf("with %s, the state is %v", settings, s)
		}
	}
}

func TestLocksHaveAnAllowanceOfHistory(t *testing.T) {
	setUp := []string{
		`quota_set {prefix: "a" max_history_bytes: 1}`, `lease_grant {id: 171 ttl_millis: 5000}`, `put {key: "a1"}`, `delete_range {key: "a1"}`,
	}
	const lock = `put {key: "a/00000000000000ab" lease: 171}`
	fixtureAt(t, 6).script(append(setUp, lock+` => quota_exceeded`)...)
	f := newRetentionFixture(t)
	f.script(setUp...)
	f.script(lock, `put {key: "a/ab" lease: 171}`, // as etcd's clients name it
		`put {key: "a/ac" lease: 171} => quota_exceeded`, `put {key: "a/ab"} => quota_exceeded`,
		`txn {success {`+lock+`} success {put {key: "a1"}}} => quota_exceeded`,
		`put {key: "a/ab" lease: 171 value: "`+strings.Repeat("v", api.LockAllowanceBytes)+`"}`, `delete_range {key: "a/ab"}`,
		lock+` => quota_exceeded`)
}

// leaseFixture has the user alice, who may use the keys under /a/, and lease 7 with 300 keys there.
func leaseFixture(t *testing.T) (f *retentionFixture, alice string, keys [][]byte) {
	f = newRetentionFixture(t)
	f.limits.sampledLeaseKeys, f.limits.answerBytes = 10, 500
	f.script(`lease_grant {id: 7 ttl_millis: 5000}`, `auth {
		changes {add_role {name: "root"}} changes {add_user {name: "root" password_hash: "$2a$10$`+strings.Repeat("0", 53)+`"}} changes {grant_role {user: "root" role: "root"}}
		changes {add_role {name: "a"}} changes {add_user {name: "alice"}} changes {grant_role {user: "alice" role: "a"}}
		changes {grant {role: "a" permission {access: READWRITE key: "/a/" range_end: "/a0"}}}
		changes {enable {token_key: "0123456789abcdef0123456789abcdef"}}}`)
	for i := range 300 {
		keys = append(keys, fmt.Appendf(nil, "/a/%03d", (i+150)%300)) // the inline key is in the middle
		f.script(fmt.Sprintf(`principal: %q put {key: %q lease: 7}`, auth.System, keys[i]))
	}
	slices.SortFunc(keys, slices.Compare)
	return f, auth.ID(f.Published().Auth.Users["alice"]), keys
}

func TestPagesOfLeaseKeys(t *testing.T) {
	f, alice, want := leaseFixture(t)
	if _, err := f.Published().Lease(7, true); api.KindOf(err) != api.KindTooLarge {
		t.Errorf("without pages: %v", err)
	}
	var got [][]byte
	ask := &kvpb.LeaseInfoRequest{Id: 7, Keys: true, Paged: true, Revision: f.Published().Revision}
	for more := true; more; {
		page, err := f.Published().LeaseInfo(alice, ask)
		must(t, err)
		got, more = append(got, page.Keys...), page.More
		ask.After = got[len(got)-1]
		f.script(fmt.Sprintf(`principal: %q delete_range {key: %q}`, alice, want[len(want)-len(got)]))
	}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the pages have %s", got)
	}

	// An earlier revision does not reveal a key that the user may not read.
	f.script(fmt.Sprintf(`principal: %q put {key: "/secret" lease: 7}`, auth.System))
	ask.Revision = f.Published().Revision
	f.script(fmt.Sprintf(`principal: %q delete_range {key: "/secret"}`, auth.System))
	for _, after := range []string{"", "/s", "/t"} { // different answers would tell where the key is
		ask.After = []byte(after)
		if page, err := f.Published().LeaseInfo(alice, ask); api.KindOf(err) != api.KindPermissionDenied {
			t.Errorf("after %q: %v, %v", after, page, err)
		}
	}
}

func TestPermissionsOfALargeLease(t *testing.T) {
	f, alice, _ := leaseFixture(t)
	put := fmt.Sprintf(`principal: %q put {key: "/a/new" lease: 7}`, alice)
	if rows := f.cost(func() { f.script(put) }); rows > 100 {
		t.Errorf("a put reads %d rows of a lease with 300 keys", rows)
	}
	for _, foreign := range []string{"/a", "/a0", "/b"} {
		f.script(fmt.Sprintf(`principal: %q put {key: %q lease: 7}`, auth.System, foreign), put+` => permission_denied`,
			fmt.Sprintf(`principal: %q delete_range {key: %q}`, auth.System, foreign), put)
	}
}

func TestUsersSeeTheirOwnQuotas(t *testing.T) {
	f, alice, _ := leaseFixture(t)
	for _, prefix := range []string{"/", "/a/", "/a/1", "/b/"} {
		f.script(fmt.Sprintf(`principal: %q quota_set {prefix: %q max_keys: 999}`, auth.System, prefix))
	}
	got, err := f.Published().QuotasOf(alice, nil)
	must(t, err)
	want := parse(t, `quotas {prefix: "/" max_keys: 999 hidden: true} quotas {prefix: "/a/" max_keys: 999 keys: 300 bytes: 1800}
		quotas {prefix: "/a/1" max_keys: 999 keys: 100 bytes: 600}`, &kvpb.QuotaResponse{})
	if !sameMessages(got.Quotas, want.Quotas) {
		t.Errorf("alice sees %v", got.Quotas)
	}
}
