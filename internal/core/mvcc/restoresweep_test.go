package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// newHistories has a bucket whose keys /a/0 to /a/9 have 5 versions each.
func newHistories(t *testing.T, stepRows int) *bucketMachine {
	l := defaultLimits
	l.retention.StepRows = stepRows
	b := newBucketMachine(t, l)
	b.run(`bucket_set {name: "a" settings {history: 5}}`)
	for i := range 50 {
		b.run(fmt.Sprintf(`bucket_write {key: "/a/%d" value: "v"}`, i%10))
	}
	b.sweep()
	return b
}

// restoreSlowly restores with steps of one row, so that its sweeps lag behind those of the cluster.
func (b *bucketMachine) restoreSlowly(base *kvpb.BackupPage) *Machine {
	b.t.Helper()
	l := b.limits
	l.retention.StepRows = 1
	f, err := restored(b.t, l, b.recorded(base))
	must(b.t, err)
	return f.Machine
}

// savedVersions counts the retained versions of a key, without the current one.
func savedVersions(t *testing.T, m *Machine, key string) (n int) {
	for _, v := range contents(t, m).Versions {
		if string(v.Key) == key && v.Event != nil {
			n++
		}
	}
	return n
}

func TestRestoreOfLoweredAndRaisedHistory(t *testing.T) {
	for name, c := range map[string]struct {
		stepRows int
		purge    bool
		key      string
		want     int
	}{
		"the cluster had removed all":           {stepRows: 1000, key: "/a/9"},
		"the cluster had not reached the key":   {stepRows: 8, key: "/a/9", want: 4},
		"a purge found the key already trimmed": {stepRows: 8, purge: true, key: "/a/0"},
	} {
		b := newHistories(t, c.stepRows)
		base := b.backup()
		b.run(`bucket_set {name: "a" update: true settings {history: 1}}`, `bucket_set {name: "a" update: true settings {history: 5}}`)
		if c.purge {
			b.run(`bucket_purge {bucket: "a" filter: "/a/0" keep: 1}`)
		}
		if cluster, restore := savedVersions(t, b.m, c.key), savedVersions(t, b.restoreSlowly(base), c.key); cluster != c.want || restore != c.want {
			t.Errorf("%s: it has %d versions and the restore %d, want %d", name, cluster, restore, c.want)
		}
	}
}

// A base that was taken during the pass of a lowered rule has too many versions.
func TestRestoreFinishesPass(t *testing.T) {
	b := newBucketMachine(t, smallSteps())
	b.run(`retain {prefix: "/a/" versions: 5}`)
	for i := range 50 {
		b.run(fmt.Sprintf(`put {key: "/a/%d" value: "v"}`, i%10))
	}
	b.run(`retain {prefix: "/a/" versions: 2}`)
	base := b.backup()
	b.sweep()
	if n := savedVersions(t, b.restoreSlowly(base), "/a/9"); n != 1 {
		t.Errorf("the restore has %d versions, want 1", n)
	}
}

// A marker's TTL applies as soon as no older version of its key is left.
func TestMarkerExpiresOnceItIsOldest(t *testing.T) {
	for _, remove := range []string{`bucket_write {key: "/a/k"}`, `bucket_purge {bucket: "a" keep: 2}`} {
		b := newBucketMachine(t, defaultLimits)
		b.run(`bucket_set {name: "a" settings {history: 3 allow_ttl: true}}`,
			`bucket_write {key: "/a/k"}`, `bucket_write {key: "/a/k" operation: DELETE ttl_millis: 1000}`, `bucket_write {key: "/a/k"}`)
		b.now += 2e9
		b.sweep()
		b.run(remove)
		before := savedVersions(t, b.m, "/a/k")
		b.sweep()
		if savedVersions(t, b.m, "/a/k") != before-1 {
			t.Errorf("after %s, the marker stays", remove)
		}
	}
}
