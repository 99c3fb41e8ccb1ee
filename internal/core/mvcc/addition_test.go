package mvcc

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
)

func additionFixture(t *testing.T) *retentionFixture {
	return fixtureAt(t, uint32(capability.Additions))
}

// once returns a command with a message id.
func (f *retentionFixture) once(text string) *command.Command {
	c := parse(f.t, text, &command.Command{})
	c.MsgId, c.RequestHash = "id", []byte("hash")
	return c
}

func TestAddition(t *testing.T) {
	const none = "no key"
	for _, c := range []struct {
		before, fields, after string
		kind                  api.Kind
	}{
		{none, `add: 0`, "0", ""},
		{none, `add: -3`, "-3", ""},
		{"+007\r\n", `add: 1`, "8", ""},
		{"1", `add: -1 bound: 0`, "0", ""},
		{"0", `add: -1 bound: 0`, "0", api.KindCompareFailed},
		{none, `add: -1 bound: 0`, none, api.KindCompareFailed},
		{"99", `add: 1 bound: 100`, "100", ""},
		{"99", `add: 2 bound: 100`, "99", api.KindCompareFailed},
		{"200", `add: -1 bound: 100`, "199", ""},
		{"200", `add: 0 bound: 100`, "200", ""},
		{"-1", `add: -9223372036854775807`, "-9223372036854775808", ""},
		{"-2", `add: -9223372036854775807`, "-2", api.KindBadRequest},
		{"9223372036854775807", `add: 1`, "9223372036854775807", api.KindBadRequest},
		{"", `add: 1`, "", api.KindBadRequest},
		{"1.5", `add: 1`, "1.5", api.KindBadRequest},
		{"0x10", `add: 1`, "0x10", api.KindBadRequest},
		{"1", `add: 1 value: "2"`, "1", api.KindBadRequest},
		{"1", `add: 1 ignore_value: true`, "1", api.KindBadRequest},
		{"1", `add: 1 prev_kv: true`, "1", api.KindBadRequest},
		{"1", `bound: 1`, "1", api.KindBadRequest},
		{none, `add: 1 ignore_lease: true`, none, api.KindNotFound},
	} {
		f := additionFixture(t)
		if c.before != none {
			f.put("n", c.before)
		}
		res := f.try(parse(t, `put {key: "n" `+c.fields+`}`, &command.Command{}))[0]
		after := none
		if kv := f.get("n", 0); kv != nil {
			after = string(kv.Value)
		}
		if kindOf(res) != c.kind || after != c.after {
			t.Errorf("%q with %s: the value is %q, the error %v", c.before, c.fields, after, res.Err)
		}
	}
}

// A value in chunks is in memory only during the batch that writes it. The result must not depend on how a node batches entries.
func TestLongValueIsNoNumber(t *testing.T) {
	f := additionFixture(t)
	put, add := putCommand("n", []byte(strings.Repeat("0", stored.ChunkBytes+1))), parse(t, `put {key: "n" add: 1}`, &command.Command{})
	if res := f.try(put, add)[1]; kindOf(res) != api.KindBadRequest {
		t.Errorf("the addition has the error %v", res.Err)
	}
}

func TestBoundFailsTheWholeTransaction(t *testing.T) {
	f := additionFixture(t)
	f.script(`txn {success {put {key: "order"}} success {txn {success {put {key: "stock" add: -1 bound: 0}}}}} => compare_failed`)
	if kv := f.get("order", 0); kv != nil {
		t.Errorf("the transaction has written %v", kv)
	}
}

func TestAdditionObeysQuotas(t *testing.T) {
	f := additionFixture(t)
	f.script(`quota_set {prefix: "/q/" max_bytes: 5}`, `put {key: "/q/n" add: 9}`, `put {key: "/q/n" add: 1} => quota_exceeded`)
	if kv := f.get("/q/n", 0); string(kv.Value) != "9" {
		t.Errorf("the key is %v", kv)
	}
	if c := parse(t, fmt.Sprintf(`put {key: %q add: 1}`, api.CompactionKey), &command.Command{}); !f.Published().AddsData(c) {
		t.Error("an addition to the key of compactions is accepted without space")
	}
	if n := SumBytes(parse(t, `txn {success {put {add: 0}} success {put {}} failure {txn {success {put {add: 1}}}}}`, &command.Command{})); n != 40 {
		t.Errorf("two sums count as %d bytes", n)
	}
}

func TestRepeatedAdditionHasTheFirstSumUntilAPurge(t *testing.T) {
	for _, text := range []string{`put {key: "/b/n" add: 7}`, `txn {success {put {key: "/b/n" add: 7}}}`} {
		f := additionFixture(t)
		f.script(`bucket_set {name: "b"}`, `bucket_write {key: "/b/n" value: "1000"}`)
		first := f.try(f.once(text))[0]
		if !strings.Contains(fmt.Sprint(first.Response), `"1007"`) {
			t.Fatalf("%s: the response is %v", text, first.Response)
		}
		f.script(`put {key: "/b/n" add: 1}`)
		again := f.try(f.once(text))[0]
		if again.Omitted {
			t.Errorf("%s: the repeat has no results", text)
		}
		sameResult(t, text, again, first)

		f.script(`bucket_write {key: "/b/n" operation: PURGE}`)
		if res := f.try(f.once(text))[0]; !res.Duplicate || !res.Omitted || strings.Contains(fmt.Sprint(res.Response), "1007") {
			t.Errorf("%s: after a purge, the repeat has %+v", text, res)
		}
	}
}

func TestRepeatedAdditionToTheLongestKey(t *testing.T) {
	put := fmt.Sprintf(`put {key: %q add: 7}`, strings.Repeat("k", api.MaxKeyBytes))
	for _, text := range []string{put, `txn {success {` + put + `}}`} {
		f := additionFixture(t)
		first, again := f.try(f.once(text))[0], f.try(f.once(text))[0]
		if !again.Duplicate || !proto.Equal(again.Response, first.Response) {
			t.Errorf("%.20s: the repeat has %.100v", text, again)
		}
	}
}

func TestWhichPutsKeepTheExpiry(t *testing.T) {
	type expiry struct{ lease, ttl, own int64 }
	for _, c := range []struct {
		before, fields string
		want           expiry
	}{
		{`lease: 7`, `add: 1`, expiry{lease: 7}},
		{`lease: 7`, `add: 1 ttl_millis: 500`, expiry{ttl: 500}},
		{`lease: 7`, `add: 1 own_ttl_millis: -1`, expiry{own: -1}},
		{`ttl_millis: 500`, `add: 1`, expiry{ttl: 500}},
		{`ttl_millis: 500`, `add: 1 lease: 7`, expiry{lease: 7}},
		{`ttl_millis: 500 own_ttl_millis: 900`, `add: 1`, expiry{ttl: 500, own: 900}},
		{`own_ttl_millis: -1`, `add: 1`, expiry{own: -1}},
		{`own_ttl_millis: -1`, `add: 1 ttl_millis: 500`, expiry{ttl: 500}},
		{`own_ttl_millis: -1`, `ignore_lease: true`, expiry{own: -1}},
		{`own_ttl_millis: -1`, `value: "2"`, expiry{}},
	} {
		f := additionFixture(t)
		f.script(`lease_grant {id: 7 ttl_millis: 5000}`, `put {key: "n" value: "1" `+c.before+`}`, `put {key: "n" `+c.fields+`}`)
		if kv := f.get("n", 0); (expiry{kv.Lease, kv.TtlMillis, kv.OwnTtlMillis}) != c.want {
			t.Errorf("%s, then %s: the key is %v", c.before, c.fields, kv)
		}
	}
}

func TestOwnTTLMustMatchTheTimeToLive(t *testing.T) {
	f := additionFixture(t)
	for _, fields := range []string{`-2`, `-1 ttl_millis: 500`, `-1 lease: 7`, `-1 ignore_lease: true`, `500`, `500 ttl_millis: 900`} {
		f.script(`put {key: "k" own_ttl_millis: ` + fields + `} => bad_request`)
	}
}

func TestPutsBeforeVersion10(t *testing.T) {
	f := fixtureAt(t, uint32(capability.Additions)-1)
	f.script(`put {key: "n" add: 0} => unavailable`, `txn {failure {txn {success {put {key: "n" own_ttl_millis: -1}}}}} => unavailable`,
		`bucket_set {name: "b" settings {allow_ttl: true}}`, `bucket_write {key: "/b/k" ttl_millis: -1}`, `put {key: "/b/k" ignore_lease: true}`)
	if kv := f.get("/b/k", 0); kv.OwnTtlMillis != 0 {
		t.Errorf("ignore_lease has kept own_ttl, unlike on an older node: %v", kv)
	}
}
