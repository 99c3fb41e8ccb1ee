package files

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// lease returns the option that attaches a key to a new lease.
func (f *fixture) lease() client.WriteOption {
	l, err := f.client.GrantLease(f.ctx, time.Hour)
	f.must(err)
	return client.WithLease(l.ID)
}

func (f *fixture) putEphemeral(key, value string, lifetime client.WriteOption) int64 {
	f.t.Helper()
	res, err := f.client.Put(f.ctx, key, []byte(value), lifetime)
	f.must(err)
	return res.Revision
}

func TestApplyAndDumpSkipEphemeralKeys(t *testing.T) {
	f := single(t)
	f.put(tree{"/app/setting": "old", "/app/extra": "x"})
	f.putEphemeral("/app/leased", "live", f.lease())
	f.putEphemeral("/app/beat", "live", client.WithTTL(time.Hour))
	f.must(f.client.Call(f.ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "app", Settings: &kvpb.BucketSettings{TtlMillis: 3600_000}}, &kvpb.BucketResponse{}))
	f.must(f.client.Call(f.ctx, api.SubjectBucketWrite, &kvpb.BucketWriteRequest{Key: []byte("/app/session"), Value: []byte("live")}, &kvpb.BucketWriteResponse{}))

	f.run(0, "skipped 3 keys with a lease or TTL", "dump", "/app/", "some", "--skip-ephemeral")
	f.equal(f.files("some"), tree{"setting": "old", "extra": "x"})
	f.run(0, "", "dump", "/app/", "all", "--include-ephemeral")
	f.equal(f.files("all"), f.keys("/app/"))

	f.write(tree{"a.json": `{"setting": "new", "leased": "new"}`})
	f.run(3, "/app/leased with a lease or TTL", "apply", "a.json", "/app/", "--prune")
	f.write(tree{"b.json": `{"setting": "new"}`})
	f.run(0, "skipped 3 keys", "apply", "b.json", "/app/", "--prune")
	f.equal(f.keys("/app/"), tree{"setting": "new", "leased": "live", "beat": "live", "session": "live"})
	f.run(0, "3 changed", "apply", "a.json", "/app/", "--prune", "--include-ephemeral")
	f.equal(f.keys("/app/"), tree{"setting": "new", "leased": "new"})
}

func TestRevertSkipsEphemeralKeys(t *testing.T) {
	f := single(t)
	for _, prefix := range []string{"/history/", "/retained/"} {
		f.must(f.client.Retain(f.ctx, prefix, 10, 0))
		f.put(tree{prefix + "setting": "old", prefix + "now-leased": "old"})
		f.putEphemeral(prefix+"was-leased", "old", f.lease())
		f.putEphemeral(prefix+"now-permanent", "old", f.lease())
		then := fmt.Sprint(f.putEphemeral(prefix+"was-beat", "old", client.WithTTL(time.Hour)))
		f.put(tree{prefix + "setting": "new", prefix + "now-permanent": "new"}, prefix+"was-leased", prefix+"was-beat")
		f.putEphemeral(prefix+"now-leased", "new", f.lease())
		now := f.putEphemeral(prefix+"beat", "new", client.WithTTL(time.Hour))
		if prefix == "/retained/" {
			_, err := f.client.Compact(f.ctx, now, false)
			f.must(err)
		}

		const diff = `\A- %[1]snow-leased old\n\+ %[1]snow-leased new\n~ %[1]snow-leased had no lease or TTL, and gets the lease \w+\n` +
			`- %[1]snow-permanent old\n\+ %[1]snow-permanent new\n~ %[1]snow-permanent had the lease \w+, and gets no lease or TTL\n` +
			`- %[1]ssetting old\n\+ %[1]ssetting new\n\z`
		f.match(f.run(0, "skipped 3 keys", "diff", then, "--key", prefix), fmt.Sprintf(diff, prefix))
		f.run(0, "skipped 3 keys", "revert", prefix, "--to", then)
		f.equal(f.keys(prefix), tree{"setting": "old", "now-leased": "old", "now-permanent": "old", "beat": "new"})
		f.run(0, "", "revert", prefix, "--to", then, "--include-ephemeral")
		f.equal(f.keys(prefix), tree{"setting": "old", "now-leased": "old", "now-permanent": "old", "was-leased": "old", "was-beat": "old"})
		f.run(0, "skipped 3 keys", "dump", prefix, "--skip-ephemeral") // their leases and TTL are back
	}
}

// A key that gets a lease between the plan and the write is safe. Writes to other ephemeral keys are no conflict.
func TestKeyBecomesEphemeral(t *testing.T) {
	f := single(t)
	f.write(tree{"a.json": `{"changed": "old", "missing": "old"}`})
	lease := f.lease()
	for _, command := range []string{"apply", "revert"} {
		for _, key := range []string{"changed", "missing", "extra", "unrelated"} {
			prefix := "/" + command + "/" + key + "/"
			then := f.put(tree{prefix + "changed": "old", prefix + "missing": "old"})
			f.put(tree{prefix + "changed": "new", prefix + "extra": "new"}, prefix+"missing")
			args := []string{"apply", "a.json", prefix, "--prune"}
			if command == "revert" {
				args = []string{"revert", prefix, "--to", fmt.Sprint(then)}
			}
			code, want := 3, tree{"changed": "new", "extra": "new"}
			if key == "unrelated" {
				code, want = 0, tree{"changed": "old", "missing": "old"}
			}
			want[key] = "live"
			proxy := f.beforeTxn(func() { f.client.Put(f.ctx, prefix+key, []byte("live"), lease) })
			f.run(code, "", append(args, "--server", proxy)...)
			f.equal(f.keys(prefix), want)
		}
	}
}
