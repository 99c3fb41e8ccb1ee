package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// Backups are kept for years. The one in testdata is of the first version that could make
// any: a followed one, with all that there is in backups.
func TestRestoreKeptBackup(t *testing.T) {
	for until, want := range map[string]string{
		"": `
revision 12: a=changed 2/10/2 lease 2, b=two 3/9/4 lease 1, e=new 10/10/1
leases 1: 5000 ms, 2: 7000 ms
users root [root] hash, alice [reader]`,
		"2026-01-01T00:00:11.0Z": `
revision 11: a=changed 2/10/2 lease 2, b=two 3/9/4 lease 1, d= 6/6/1 lease 1, e=new 10/10/1
leases 1: 5000 ms, 2: 7000 ms
users root [root] hash, alice [reader]`,
		"9": `
revision 9: a=one 2/2/1, b=two 3/9/4 lease 1, c=three 5/5/1 for 60000 ms, d= 6/6/1 lease 1
leases 1: 5000 ms
users root [root] hash, alice [reader]`,
	} {
		dir := t.TempDir()
		flags := []string{"testdata/backup-1", "--name=a", "--data-dir=" + dir, "--bump-revision=0"}
		if until != "" {
			flags = append(flags, "--until="+until)
		}
		if _, err := restorationOf(t, flags...).Run(t.Context()); err != nil {
			t.Errorf("until %q: %v", until, err)
			continue
		}
		if got := contents(t, dir); got != want {
			t.Errorf("until %q:%s\nwant%s", until, got, want)
		}
	}
}

// contents tells what a data directory has.
func contents(t *testing.T, dir string) string {
	t.Helper()
	data, err := cluster.NewView(cluster.Options{Name: "a", DataDir: dir}).Open()
	must.OK(t, err)
	st := data.Store
	defer st.Close()
	m, err := mvcc.Open(st.State(), st.Log().Checkpoint())
	must.OK(t, err)
	p := m.Published()
	all, err := p.Range(&kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	must.OK(t, err)
	var keys, leases, users []string
	for _, kv := range all.Kvs {
		s := fmt.Sprintf("%s=%s %d/%d/%d", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version)
		if kv.Lease != 0 {
			s += fmt.Sprint(" lease ", kv.Lease)
		}
		if kv.TtlMillis != 0 {
			s += fmt.Sprintf(" for %d ms", kv.TtlMillis)
		}
		keys = append(keys, s)
	}
	err = p.Timers(func(l mvcc.Timer) error {
		if l.Lease != 0 {
			leases = append(leases, fmt.Sprintf("%d: %d ms", l.Lease, l.TTLMillis))
		}
		return nil
	})
	must.OK(t, err)
	for _, name := range []string{"root", "alice"} {
		if u := p.Auth.Users[name]; p.Judge != nil && u != nil {
			users = append(users, strings.TrimSpace(fmt.Sprintf("%s %v %s", name, u.Roles, u.Password)))
		}
	}
	return fmt.Sprintf("\nrevision %d: %s\nleases %s\nusers %s", p.Revision, strings.Join(keys, ", "), strings.Join(leases, ", "), strings.Join(users, ", "))
}
