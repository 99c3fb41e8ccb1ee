package files

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

func TestDryRunChecksQuotas(t *testing.T) {
	f := single(t)
	many, _ := numbered(200)
	f.write(tree{"many.env": many, "one.env": "A=1", "longer.env": "A=22"})
	before := f.put(tree{"/other": ""})

	// Each part fits, but both together do not.
	must.In(t).Get(f.client.SetQuota(f.ctx, "/p/", client.QuotaAmounts{Keys: 199}))
	f.run(1, "quota of 199 keys", "apply", "many.env", "/p/", "--dry-run", "--parts")
	must.In(t).Get(f.client.SetQuota(f.ctx, "/p/", client.QuotaAmounts{Keys: 200}))
	f.run(0, "", "apply", "many.env", "/p/", "--dry-run", "--parts")
	if now := f.snapshot("/").Revision(); now != before {
		t.Errorf("the dry runs have written revision %d", now)
	}

	// The new value fits, but not beside the version that the rule keeps.
	must.In(t).Get(f.client.SetQuota(f.ctx, "/p/", client.QuotaAmounts{Bytes: 8}))
	f.run(0, "", "apply", "one.env", "/p/")
	f.run(0, "", "apply", "longer.env", "/p/", "--dry-run", "--prune")
	f.run(0, "", "retain", "/p/", "--versions", "2")
	f.run(1, "quota of 8 bytes", "apply", "longer.env", "/p/", "--dry-run", "--prune")
	f.run(1, "quota of 8 bytes", "apply", "longer.env", "/p/")
}

func TestUserListsOwnQuotas(t *testing.T) {
	f := single(t)
	f.put(tree{"/p/a": "1", "/q/a": "1"})
	for prefix, keys := range map[string]int64{"/": 30, "/p/": 10, "/q/": 20} {
		must.In(t).Get(f.client.SetQuota(f.ctx, prefix, client.QuotaAmounts{Keys: keys}))
	}
	f.enableUsers(client.MayRead)
	out := f.run(0, "", "quota", "list", "--user", "app:app")
	if !strings.Contains(out, "1 of 10") || !strings.Contains(out, "? of 30") || strings.Contains(out, "/q/") {
		t.Errorf("the user sees\n%s", out)
	}
}
