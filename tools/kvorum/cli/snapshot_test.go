package cli_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// backedUp answers for a store that says how many keys it has, with one on each of two pages. Before the second page,
// meanwhile runs, whose error is the answer instead.
func backedUp(t *testing.T, count int64, meanwhile func() *api.Error) string {
	return cluster(t, map[string]func(m *nats.Msg) *nats.Msg{api.SubjectBackup: func(m *nats.Msg) *nats.Msg {
		ask := &kvpb.BackupRequest{}
		if err := proto.Unmarshal(m.Data, ask); err != nil {
			t.Error(err)
		}
		p := &kvpb.BackupPage{Revision: 7, Count: count, ClusterId: 5, Kvs: []*kvpb.KeyValue{{Key: []byte("/a"), CreateRevision: 3, ModRevision: 3, Version: 1}}, Next: []byte("/b")}
		if len(ask.Next) > 0 {
			if e := meanwhile(); e != nil {
				return &nats.Msg{Header: e.Header(), Data: e.Body()}
			}
			p.Kvs[0].Key, p.Next = ask.Next, nil
		}
		body, err := proto.Marshal(p)
		if err != nil {
			t.Error(err)
		}
		return &nats.Msg{Data: body}
	}})
}

// only says what is in a folder.
func only(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must.OK(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if strings.Join(names, " ") != strings.Join(want, " ") {
		t.Errorf("there are %v, want %v", names, want)
	}
}

// A file is there when it is whole. One that exists stays as it is.
func TestSnapshotSave(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "a")
	times := 0
	url := backedUp(t, 2, func() *api.Error {
		times++
		if times == 1 {
			return api.Errorf(api.KindCompacted, "gone")
		}
		return nil
	})
	code, out, errs := run(t, "", "snapshot", "save", file, "--server", url)
	if code != 0 || !strings.Contains(out, "has 2 keys") || !strings.Contains(out, "revision 7") || !strings.Contains(errs, "restarting at a newer revision") {
		t.Fatalf("exit %d, %q, %q", code, out, errs)
	}
	if b := readBackup(t, file); len(b.Kvs) != 2 || string(b.Kvs[1].Key) != "/b" {
		t.Errorf("%v", b)
	}
	was, err := os.ReadFile(file)
	must.OK(t, err)
	if code, _, errs := run(t, "", "snapshot", "save", file, "--server", url); code != 1 || !strings.Contains(errs, "already exists") {
		t.Errorf("over a file: exit %d, %q", code, errs)
	}
	if now, err := os.ReadFile(file); err != nil || !bytes.Equal(now, was) {
		t.Errorf("the file has changed, %v", err)
	}
	if code, out, _ := run(t, "", "snapshot", "save", "-", "--server", url); code != 0 || out != string(was) {
		t.Errorf("to stdout: exit %d, %d bytes, want %d", code, len(out), len(was))
	}
	if code, out, errs := run(t, "", "snapshot", "status", file, "-o", "json"); code != 0 || !strings.Contains(out, `"revision":"7"`) || !strings.Contains(out, `"keys":"2"`) {
		t.Errorf("status: exit %d, %q, %q", code, out, errs)
	}
	must.OK(t, os.Truncate(file, int64(len(was)-1)))
	if code, out, errs := run(t, "", "snapshot", "status", file); code != 1 || out != "" || !strings.Contains(errs, "truncated") {
		t.Errorf("status of a part: exit %d, %q, %q", code, out, errs)
	}
	only(t, dir, "a")
}

// Whatever ends a save early, nothing is left.
func TestSnapshotSaveFails(t *testing.T) {
	dir := t.TempDir()
	args := func(url string) []string {
		return []string{"snapshot", "save", filepath.Join(dir, "a"), "--server", url}
	}
	denied := backedUp(t, 2, func() *api.Error { return api.Errorf(api.KindPermissionDenied, "not yours") })
	if code, _, errs := run(t, "", args(denied)...); code != 1 || !strings.Contains(errs, "not yours") {
		t.Errorf("refused: exit %d, %q", code, errs)
	}
	lacking := backedUp(t, 3, func() *api.Error { return nil })
	if code, _, errs := run(t, "", args(lacking)...); code != 1 || !strings.Contains(errs, "2 keys, expected 3") {
		t.Errorf("a key is missing: exit %d, %q", code, errs)
	}
	ctx, cancel := context.WithCancel(t.Context())
	interrupted := backedUp(t, 2, func() *api.Error { cancel(); return nil })
	var errs bytes.Buffer
	if code := cli.Main(ctx, args(interrupted), cli.Streams{In: strings.NewReader(""), Out: &errs, Err: &errs}); code != 1 || !strings.Contains(errs.String(), "interrupted") {
		t.Errorf("interrupted: exit %d, %q", code, errs.String())
	}
	errs.Reset()
	whole := backedUp(t, 2, func() *api.Error { return nil })
	if code := cli.Main(t.Context(), []string{"snapshot", "save", "-", "--server", whole}, cli.Streams{In: strings.NewReader(""), Out: fullDisk{}, Err: &errs}); code != 1 || !strings.Contains(errs.String(), "no space") {
		t.Errorf("to a full disk: exit %d, %q", code, errs.String())
	}
	only(t, dir)
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space") }
