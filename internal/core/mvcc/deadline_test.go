package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func deadlineFixture(t *testing.T) *retentionFixture {
	return fixtureAt(t, uint32(capability.AdditionsKeepDeadlines))
}

// The expiry that the first put has scheduled must delete the key unless a later command has started its time to live again.
func TestWhichAdditionsKeepTheDeadline(t *testing.T) {
	for _, c := range []struct {
		fields  string
		ttl     int64
		expires bool
	}{
		{`add: 1`, 500, true},
		{`add: 1 ttl_millis: 900`, 500, true},
		{`add: 1 ignore_lease: true`, 500, false},
		{`add: 1 ttl_millis: 900 own_ttl_millis: 900`, 900, false},
		{`add: 1 lease: 7`, 0, false},
		{`value: "5" ttl_millis: 500`, 500, false},
	} {
		for _, oneBatch := range []bool{false, true} {
			f := deadlineFixture(t)
			f.script(`lease_grant {id: 7 ttl_millis: 5000}`)
			first := f.Published().Revision + 1
			var commands []*command.Command
			for _, text := range []string{
				`put {key: "n" add: 1 ttl_millis: 500}`, `put {key: "n" ` + c.fields + `}`, `put {key: "n" add: 1}`,
				fmt.Sprintf(`expire {keys {key: "n" mod_revision: %d ttl_millis: 500}}`, first),
			} {
				commands = append(commands, parse(t, text, &command.Command{}))
			}
			var results []Result
			if oneBatch {
				results = f.try(commands...)
			} else {
				for _, one := range commands {
					results = append(results, f.try(one)...)
				}
			}
			if ttl := results[2].Response.(*kvpb.PutResponse).Kv.TtlMillis; ttl != c.ttl {
				t.Errorf("%s: the time to live is %d, want %d", c.fields, ttl, c.ttl)
			}
			if expired := f.get("n", 0) == nil; expired != c.expires {
				t.Errorf("%s, in one batch: %t: expired is %t", c.fields, oneBatch, expired)
			}
		}
	}
}

func TestCounterBelongsToItsBucket(t *testing.T) {
	type expiry struct{ lease, ttl, own int64 }
	for fields, want := range map[string]expiry{
		``:                   {ttl: 2000},
		`ttl_millis: 500`:    {ttl: 500, own: 500},
		`ttl_millis: 9000`:   {ttl: 2000, own: 9000},
		`own_ttl_millis: -1`: {own: -1},
		`lease: 7`:           {lease: 7},
	} {
		f := deadlineFixture(t)
		f.script(`lease_grant {id: 7 ttl_millis: 5000}`, `bucket_set {name: "b" settings {history: 1 ttl_millis: 2000}}`,
			`put {key: "/b/n" add: 1 `+fields+`}`, `put {key: "/b/n" add: 1}`)
		if kv := f.get("/b/n", 0); (expiry{kv.Lease, kv.TtlMillis, kv.OwnTtlMillis}) != want {
			t.Errorf("%s: the key is %v, want %+v", fields, kv, want)
		}
		f.script(`bucket_delete {bucket: "b"}`)
		if kv := f.get("/b/n", 0); kv != nil {
			t.Errorf("%s: %v has outlived its bucket", fields, kv)
		}
	}
}

func TestExpiryAfterAnAdditionToAnExistingKey(t *testing.T) {
	type expiry struct{ lease, ttl, own int64 }
	for _, c := range []struct {
		put, add string
		want     expiry
	}{
		{`lease: 7`, `ttl_millis: 500`, expiry{lease: 7}},
		{`lease: 7`, `ttl_millis: 500 own_ttl_millis: 500`, expiry{ttl: 500, own: 500}}, // as any put with a time to live
		{``, ``, expiry{}},
		{``, `ttl_millis: 500`, expiry{ttl: 500, own: 500}},
		{``, `ttl_millis: 9000`, expiry{ttl: 2000, own: 9000}},
		{`ttl_millis: 500`, `ttl_millis: 9000 own_ttl_millis: 9000`, expiry{ttl: 2000, own: 9000}},
	} {
		f := deadlineFixture(t)
		f.script(`lease_grant {id: 7 ttl_millis: 5000}`, `bucket_set {name: "b" settings {history: 1 ttl_millis: 2000}}`,
			`put {key: "/b/n" value: "1" `+c.put+`}`, `put {key: "/b/n" add: 1 `+c.add+`}`)
		if kv := f.get("/b/n", 0); (expiry{kv.Lease, kv.TtlMillis, kv.OwnTtlMillis}) != c.want {
			t.Errorf("%q, then %q: the key is %v, want %+v", c.put, c.add, kv, c.want)
		}
		f.script(`lease_revoke {id: 7}`)
		if gone := f.get("/b/n", 0) == nil; gone != (c.want.lease != 0) {
			t.Errorf("%q, then %q: the key has ended with the lease: %t", c.put, c.add, gone)
		}
	}
}

func TestCounterKeepsItsTimerWhenTheBucketChanges(t *testing.T) {
	f := deadlineFixture(t)
	f.script(`bucket_set {name: "b" settings {history: 1 ttl_millis: 2000}}`, `put {key: "/b/n" add: 1}`, `put {key: "/b/n" add: 1}`,
		`bucket_set {name: "b" update: true settings {history: 1 ttl_millis: 3000}}`)
	kv := f.get("/b/n", 0)
	generation, err := f.Published().KeyGeneration(kv.Key)
	must(t, err)
	if kv.TtlMillis != 3000 || generation != uint64(kv.CreateRevision) {
		t.Errorf("the timer of %v has the generation %d", kv, generation)
	}
}
