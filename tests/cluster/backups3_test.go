package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

const confidential = "a confidential value"

// bucketTest runs the programs against one node and an S3 server, with one pair of keys.
type bucketTest struct {
	*testing.T
	cluster *harness.Cluster
	client  *client.Client
	s3      *s3test.Server
	key     *age.X25519Identity
	keyFile string
	temp    string // TMPDIR of the programs
}

func newBucketTest(t *testing.T) *bucketTest {
	server := s3test.Start(t)
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true, NodeFlags: []string{"--metrics-listen", "127.0.0.1:0"}})
	b := &bucketTest{T: t, cluster: c, client: c.Client(), s3: server, temp: t.TempDir()}
	c.AwaitVersion(1, roster.Version) // an upgrade would start a new base
	must.OK(t, must.Err(b.client.DeleteRange(bounded(t), client.All())))
	b.newKey()
	return b
}

func (b *bucketTest) newKey() {
	b.key, _ = age.GenerateX25519Identity()
	b.keyFile = must.TempFile(b.T, "key", b.key.String())
}

func (b *bucketTest) start(program string, args ...string) *harness.Process {
	env := append(b.s3.Env(), "TMPDIR="+b.temp, filepath.Join(harness.Bin(), program))
	p := harness.NewProcess(b.T, program, "/usr/bin/env", append(env, args...)...)
	p.Start()
	return p
}

func (b *bucketTest) save(location string, flags ...string) *harness.Process {
	return b.start("kvorum", append([]string{"snapshot", "save", location, "--server", b.cluster.URLs[0], "--timeout=1m", "--encrypt-to", b.key.Recipient().String()}, flags...)...)
}

func (b *bucketTest) follow(location string, flags ...string) *harness.Process {
	return b.save(location, append(flags, "--follow", "--segment-every=1s")...)
}

// ends checks the exit code and the output of a program.
func (b *bucketTest) ends(p *harness.Process, code int, want string) {
	b.Helper()
	got, log := p.Wait(), p.Log()
	if got != code || !strings.Contains(log, want) || strings.Contains(log, s3test.SecretKey) || strings.Contains(log, confidential) {
		b.Fatalf("exit code %d, want %d and %q:\n%s", got, code, want, log)
	}
}

func (b *bucketTest) stop(p *harness.Process) {
	b.Helper()
	p.Signal(os.Interrupt)
	b.ends(p, 0, "has everything up to revision")
}

// listed waits for a segment that ends with a revision, and runs `snapshot list` without a key.
func (b *bucketTest) listed(location string, revision int64) (all []backups.Range) {
	b.Helper()
	b.cluster.Until(fmt.Sprint("the backup of revision ", revision), func(context.Context) bool {
		stored := slices.Collect(maps.Values(b.objects()))
		files, _ := filepath.Glob(filepath.Join(location, "*.segment"))
		for _, file := range files {
			data, _ := os.ReadFile(file)
			stored = append(stored, data)
		}
		return bytes.Contains(bytes.Join(stored, nil), fmt.Appendf(nil, `"revision":"%d"`, revision))
	})
	p := b.start("kvorum", "snapshot", "list", location, "-o", "json")
	b.ends(p, 0, fmt.Sprintf(`"last_revision":"%d"`, revision))
	for line := range strings.Lines(p.Log()) {
		all = append(all, backups.Range{})
		json.Unmarshal([]byte(line), &all[len(all)-1])
	}
	return all
}

func (b *bucketTest) verifies(location string, keys int, revision int64, flags ...string) {
	b.Helper()
	b.ends(b.start("kvorum", append([]string{"snapshot", "verify", location, "--identity", b.keyFile}, flags...)...), 0, fmt.Sprintf("verified: %d keys as of revision %d ", keys, revision))
}

// objects returns the bucket's contents by name.
func (b *bucketTest) objects() map[string][]byte {
	all := map[string][]byte{}
	for _, key := range must.In(b).Get(b.s3.Backend.Keys("")) {
		if content, err := b.s3.Backend.Get(key); err == nil { // the writer may have removed it
			all[key] = content
		}
	}
	return all
}

func TestEncryptedFileInS3(t *testing.T) {
	t.Parallel()
	b, location := newBucketTest(t), "s3://backups/daily/monday.backup"
	last := putAll(bounded(t), t, b.client, 3, confidential)
	b.ends(b.save(location), 0, "has 3 keys")
	b.ends(b.save(location), 1, "already exists")

	// It is an ordinary age file with an ordinary backup.
	stored := b.objects()["daily/monday.backup"]
	plain, err := age.Decrypt(bytes.NewReader(stored), b.key)
	must.OK(t, err)
	must.OK(t, must.Err(backup.NewReader(plain)))
	b.ends(b.start("kvorum", "snapshot", "status", location), 1, "--identity")
	b.ends(b.start("kvorum", "snapshot", "status", "s3://backups/daily"), 1, "monday.backup")
	b.ends(b.start("kvorum", "snapshot", "status", location, "--identity", b.keyFile), 0, "REVISION")
	b.ends(b.start("kvorum", "export", "etcd", filepath.Join(t.TempDir(), "db"), "--from", location, "--identity", b.keyFile), 0, fmt.Sprint("as of revision ", last))

	abandoned := filepath.Join(b.temp, "kvorum-verify-1", "plaintext")
	os.MkdirAll(abandoned, 0o700)
	b.verifies(location, 3, last)
	truncated := filepath.Join(t.TempDir(), "truncated")
	os.WriteFile(truncated, stored[:len(stored)-1], 0o600)
	b.ends(b.start("kvorum", "snapshot", "verify", truncated, "--identity", b.keyFile), 1, "corrupt or truncated")
	if left, _ := os.ReadDir(b.temp); len(left) > 0 {
		t.Errorf("temporary files are left: %v", left)
	}
}

func TestFailingBaseIsLoud(t *testing.T) {
	t.Parallel()
	b, ctx, location := newBucketTest(t), bounded(t), "s3://backups/production"
	first := putAll(ctx, t, b.client, 1, confidential)
	writer := b.start("kvorum", "snapshot", "save", location, "--server", b.cluster.URLs[0], "--timeout=1m",
		"--follow", "--segment-every=1s", "--base-every=1s", "--metrics-listen=127.0.0.1:0")
	b.listed(location, first)
	address := regexp.MustCompile(`metrics=(http://\S+)/metrics`).FindStringSubmatch(writer.Log())[1]
	serves := func(path, want string) {
		t.Helper()
		b.cluster.Until(path+" has "+want, func(ctx context.Context) bool {
			response, err := http.DefaultClient.Do(must.In(t).Get(http.NewRequestWithContext(ctx, http.MethodGet, address+path, nil)))
			if err != nil {
				return false
			}
			defer response.Body.Close()
			text, _ := io.ReadAll(response.Body)
			return regexp.MustCompile(want).Match(text)
		})
	}

	b.s3.Inject(s3test.When(func(r *http.Request) bool {
		return r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, ".snapshot")
	},
		s3test.Refuse(http.StatusBadRequest, "InvalidArgument")))
	var last int64
	b.cluster.Until("three failed bases", func(ctx context.Context) bool {
		last = putAll(ctx, t, b.client, 1, confidential) // a base is due only after a change
		return strings.Contains(writer.Log(), "new bases keep failing")
	})
	serves("/readyz", "attempts to save a base have failed")
	serves("/metrics", `\nkvorum_backup_base_failures ([3-9]|\d\d)`)
	b.s3.Inject(nil)
	serves("/readyz", "^ok")
	b.listed(location, last)
	b.stop(writer)
	b.ends(b.start("kvorum", "snapshot", "verify", location, "--identity", b.keyFile), 0, "the backup is not encrypted")
}

func TestFollowToS3(t *testing.T) {
	t.Parallel()
	b, ctx, location := newBucketTest(t), bounded(t), "s3://backups/production"
	first := putAll(ctx, t, b.client, 1, confidential)
	writer := b.follow(location)
	b.listed(location, first)
	early := putAll(ctx, t, b.client, 2, confidential)
	b.listed(location, early)
	b.cluster.Until("the metric of the last backup", func(context.Context) bool { return backupReported(t, b.cluster.Nodes[0]) })

	b.s3.Inject(s3test.When(func(r *http.Request) bool { return r.Method == http.MethodPut }, s3test.Refuse(http.StatusForbidden, "AccessDenied")))
	last := putAll(ctx, t, b.client, 3, confidential)
	writer.AwaitLog("retrying the upload")
	b.s3.Inject(nil)
	b.listed(location, last)

	writer.Kill()
	last = putAll(ctx, t, b.client, 4, confidential)
	writer = b.follow(location)
	if all := b.listed(location, last); len(all) != 1 || !all[0].Encrypted {
		t.Fatalf("it did not resume: %+v", all)
	}
	b.stop(writer)
	b.verifies(location, 4, last)
	b.verifies(location, 2, early, fmt.Sprint("--until=", early))
	for name, data := range b.objects() {
		if bytes.Contains(data, []byte(confidential)) || strings.HasSuffix(name, ".lock") {
			t.Errorf("%s is left, or has plaintext", name)
		}
	}

	data := filepath.Join(t.TempDir(), "data")
	restore := func() *harness.Process {
		return b.start("kvorum-node", "restore", location, "--name=a", "--data-dir", data, "--identity", b.keyFile)
	}
	refused := func(want string) {
		t.Helper()
		b.ends(restore(), 1, want)
		if _, err := os.Stat(data); !os.IsNotExist(err) {
			t.Fatalf("the data directory has changed: %v", err)
		}
	}
	second := "production/00000000000000000002.segment"
	whole := b.objects()[second]
	replace := func(with []byte) { must.OK(t, b.s3.Backend.Put(second, with)) }
	must.OK(t, b.s3.Backend.Delete(second))
	refused("the segment is missing")
	replace(whole[:len(whole)-1])
	refused("truncated")
	replace(whole)
	b.ends(restore(), 0, fmt.Sprint("restored 4 keys as of revision ", last))
	data = filepath.Join(t.TempDir(), "data")
	b.newKey()
	refused("not encrypted to any key")

	harness.Wipe(b.cluster.Nodes[0])
	b.cluster.Nodes[0].Start()
	clusterUID(b.cluster, b.client)
	b.ends(b.follow(location), 1, "another cluster")
}

func TestFollowToEncryptedDirectory(t *testing.T) {
	t.Parallel()
	b, ctx, dir := newBucketTest(t), bounded(t), filepath.Join(t.TempDir(), "backup")
	first := putAll(ctx, t, b.client, 1, confidential)
	writer := b.follow(dir)
	b.listed(dir, first)
	b.ends(b.follow(dir), 1, "another process is writing")
	b.stop(writer)

	last := putAll(ctx, t, b.client, 12, strings.Repeat("x", 1<<20)) // more than a node keeps in memory
	must.OK(t, must.Err(b.client.Compact(ctx, last, false)))
	b.cluster.Nodes[0].Terminate() // so that it keeps no compacted history for the writer that has just stopped
	b.cluster.Nodes[0].Start()
	clusterUID(b.cluster, b.client)
	writer = b.follow(dir)
	if all := b.listed(dir, last); len(all) != 2 || all[1].Gap == nil || *all[1].Gap != (backups.Gap{Revision: first + 1, LastRevision: last - 1}) {
		t.Fatalf("want a gap between the revisions %d and %d: %+v", first, last, all)
	}
	b.stop(writer)

	// New recipients get a new base, without a gap.
	b.newKey()
	newest := putAll(ctx, t, b.client, 4, confidential)
	writer = b.follow(dir, "--keep-bases=1")
	if all := b.listed(dir, newest); len(all) != 1 || all[0].Revision != last {
		t.Fatalf("want one base, of revision %d: %+v", last, all)
	}
	b.stop(writer)
	b.verifies(dir, 12, newest)
}
