package cli_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// store is a cluster that keeps values, of keys without a slash within. Its revision
// is 20 and its deletes are remembered.
type store struct {
	url     string
	values  map[string][]byte
	deleted []string // from and to what
}

func newStore(t *testing.T, keys ...string) *store {
	s := &store{values: map[string][]byte{}}
	for _, k := range keys {
		s.values[k] = []byte("v")
	}
	s.url = cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		"kv.put.*": func(m *nats.Msg) *nats.Msg {
			s.values["/"+strings.TrimPrefix(m.Subject, "kv.put.")] = m.Data
			return &nats.Msg{Header: nats.Header{"Kv-Revision": {"20"}}}
		},
		"kv.get.*": func(m *nats.Msg) *nats.Msg {
			return &nats.Msg{Data: s.values["/"+strings.TrimPrefix(m.Subject, "kv.get.")], Header: nats.Header{"Kv-Revision": {"20"}}}
		},
		"kv.delete.*": func(m *nats.Msg) *nats.Msg {
			s.deleted = append(s.deleted, m.Subject)
			return &nats.Msg{Header: nats.Header{"Kv-Revision": {"20"}, "Kv-Deleted": {"1"}}}
		},
		"kv.range": func(m *nats.Msg) *nats.Msg {
			req, resp := request(m, &kvpb.RangeRequest{}), &kvpb.RangeResponse{Revision: 20}
			for _, kv := range s.within(req.GetKey(), req.GetRangeEnd()) {
				resp.Count++
				if !req.GetCountOnly() {
					resp.Kvs = append(resp.Kvs, kv)
				}
			}
			return answer(resp)
		},
		"kv.delete-range": func(m *nats.Msg) *nats.Msg {
			req := request(m, &kvpb.DeleteRangeRequest{})
			gone := s.within(req.GetKey(), req.GetRangeEnd())
			if len(gone) > 10_000 { // instead of api.MaxDeleteKeys
				return refuse(api.Errorf(api.KindTooLarge, "too many keys"))
			}
			for _, kv := range gone {
				delete(s.values, string(kv.GetKey()))
			}
			return answer(&kvpb.DeleteRangeResponse{Revision: 20, Deleted: int64(len(gone))})
		},
	})
	return s
}

func (s *store) within(key, end []byte) (kvs []*kvpb.KeyValue) {
	for k, v := range s.values {
		if k == string(key) || len(end) > 0 && k >= string(key) && (string(end) == "\x00" || k < string(end)) {
			kvs = append(kvs, &kvpb.KeyValue{Key: []byte(k), Value: v, CreateRevision: 2, ModRevision: 2, Version: 1})
		}
	}
	slices.SortFunc(kvs, func(a, b *kvpb.KeyValue) int { return bytes.Compare(a.GetKey(), b.GetKey()) })
	return kvs
}

// run runs a command line with a stream as stdin.
func (s *store) run(in io.Reader, args ...string) (code int, stdout, stderr string) {
	var out, err bytes.Buffer
	code = cli.Main(context.Background(), append([]string{"--server", s.url}, args...), cli.Streams{In: in, Out: &out, Err: &err})
	return code, out.String(), err.String()
}

// opened is a file with a content.
func opened(t *testing.T, content string) *os.File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	must.OK(t, os.WriteFile(path, []byte(content), 0o600))
	f, err := os.Open(path)
	must.OK(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func piped(t *testing.T, content string) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	must.OK(t, err)
	t.Cleanup(func() { r.Close() })
	go func() { fmt.Fprint(w, content); w.Close() }()
	return r
}

// TestValuesComeBack: the bytes of a file are those that get --raw prints.
func TestValuesComeBack(t *testing.T) {
	s := newStore(t)
	for _, value := range []string{"text", "line\n", "\xef\xbb\xbf\x00\r\n\xff", "\n\n"} {
		for _, put := range []struct {
			in   io.Reader
			args []string
		}{
			{opened(t, value), []string{"put", "/k"}},
			{piped(t, value), []string{"set", "/k"}},
			{strings.NewReader(value), []string{"put", "/k", "-"}},
		} {
			delete(s.values, "/k")
			if code, _, stderr := s.run(put.in, put.args...); code != 0 {
				t.Fatalf("%v: exit code %d, %s", put.args, code, stderr)
			}
			if _, got, _ := s.run(nil, "get", "--raw", "/k"); got != value {
				t.Errorf("%v of %q: %q", put.args, value, got)
			}
			if _, got, _ := s.run(nil, "get", "/k"); got != value+"\n" {
				t.Errorf("%v of %q, plain: %q", put.args, value, got)
			}
		}
	}
}

// TestNoValue: without a value nothing is written that nobody meant.
func TestNoValue(t *testing.T) {
	s := newStore(t)
	read := opened(t, "k1 v1\nk2 v2\n")
	if _, err := read.Seek(6, io.SeekStart); err != nil { // by the loop around it
		t.Fatal(err)
	}
	null, err := os.Open(os.DevNull)
	must.OK(t, err)
	defer null.Close()
	for name, in := range map[string]io.Reader{"read in part": read, "null": null, "empty pipe": piped(t, ""), "none": strings.NewReader("x")} {
		if code, _, stderr := s.run(in, "put", "/k"); code != cli.ExitUsage || len(s.values) != 0 {
			t.Errorf("%s: exit code %d, %s, values %q", name, code, stderr, s.values)
		}
	}
}

func TestManyKeys(t *testing.T) {
	s := newStore(t, "/a", "/b")
	for _, c := range []struct {
		line           string
		code           int
		stdout, stderr string
	}{
		{"put /n -5", 0, "20\n", ""},
		{"put /n --ttl 5s -.5", 0, "20\n", ""},
		{"put --if-revision -1 /n 1", 2, "", "want 0 or more"},
		{"get /n /a", 0, "-.5\nv\n", ""},
		{"get /a /none /b", 3, "v\nv\n", "/none does not exist"},
		{"get --raw /a /b", 0, "vv", ""},
		{"get --raw --prefix /a", 2, "", "--raw"},
		{"ls --keys", 0, "/a\n/b\n/n\n", ""},
		{"rm /a /b", 0, "2\n", ""},
		{"rm --if-revision 3 /a /b", 2, "", "require a single KEY"},
		{"txn values_test.go", 2, "", " <values_test.go"},
		{"--version", 0, "kvorum ", ""},
	} {
		code, stdout, stderr := s.run(nil, strings.Fields(c.line)...)
		if code != c.code || stdout != c.stdout && !strings.HasPrefix(stdout, "kvorum ") || !contains(stderr, c.stderr) {
			t.Errorf("kvorum %s: exit code %d\nstdout %q\nstderr %q", c.line, code, stdout, stderr)
		}
	}
	if want := []string{"kv.delete.a", "kv.delete.b"}; !slices.Equal(s.deleted, want) {
		t.Errorf("deleted %q", s.deleted)
	}
}

func TestDeleteInParts(t *testing.T) {
	s := newStore(t, "/other")
	for i := range 20_001 {
		s.values[fmt.Sprintf("/many/%05d", i)] = nil
	}
	if code, _, stderr := s.run(nil, "del", "--prefix", "/many/"); code != cli.ExitError || !strings.Contains(stderr, "--parts") || len(s.values) != 20_002 {
		t.Fatalf("exit code %d, stderr %q, %d keys are left", code, stderr, len(s.values))
	}
	code, stdout, stderr := s.run(nil, "del", "--prefix", "--parts", "/many/")
	if code != 0 || stdout != "20001\n" || strings.Count(stderr, "of 20001 keys deleted") != 3 || len(s.values) != 1 {
		t.Fatalf("exit code %d, stdout %q, stderr %q, %d keys are left", code, stdout, stderr, len(s.values))
	}
}

// TestSavedByAnEditor: a transaction in whatever an editor made of it.
func TestSavedByAnEditor(t *testing.T) {
	url := fake(t)
	const text = "{\"then\":[{\"put\":{\"key\":\"/ü\",\r\n\"value\":\"𝄞\"}}]}\r\n"
	wide := func(order func(u uint16) []byte, text string) (out string) {
		for _, u := range utf16.Encode([]rune(text)) {
			out += string(order(u))
		}
		return out
	}
	little := func(u uint16) []byte { return []byte{byte(u), byte(u >> 8)} }
	big := func(u uint16) []byte { return []byte{byte(u >> 8), byte(u)} }
	for name, c := range map[string]struct{ text, stderr string }{
		"UTF-8":              {text, ""},
		"byte-order mark":    {"\ufeff" + text, ""},
		"UTF-16":             {wide(little, "\ufeff"+text), ""},
		"UTF-16, big":        {wide(big, "\ufeff"+text), ""},
		"UTF-16 without one": {wide(little, text), "save the file as UTF-8"},
		"UTF-16, cut":        {wide(little, "\ufeff"+text) + "x", "save the file as UTF-8"},
		"UTF-32":             {"\xff\xfe\x00\x00{\x00\x00\x00", "save the file as UTF-8"},
		"Windows-1252":       {strings.Replace(text, "𝄞", "\xfc", 1), "line 2 is not valid UTF-8"},
		"no value":           {`{"then":[{"put":{"key":"/a"}}]}`, "the put of /a has no"},
		"an empty value":     {`{"then":[{"put":{"key":"/a","value":""}}]}`, ""},
	} {
		code, _, stderr := run(t, c.text, "txn", "--server", url)
		if (code == 0) != (c.stderr == "") || !contains(stderr, c.stderr) {
			t.Errorf("%s: exit code %d, stderr %q", name, code, stderr)
		}
	}
}

// TestEndsWhileItReads: a signal ends a command whose stdin gives nothing, and nothing is written.
func TestEndsWhileItReads(t *testing.T) {
	s := newStore(t)
	ctx, interrupt := context.WithCancel(context.Background())
	interrupt()
	for _, args := range [][]string{{"put", "/k"}, {"put", "/k", "-"}, {"txn"}} {
		r, w, err := os.Pipe()
		must.OK(t, err)
		var out, errs strings.Builder
		code := cli.Main(ctx, append([]string{"--server", s.url}, args...), cli.Streams{In: r, Out: &out, Err: &errs})
		w.Close()
		if code != cli.ExitError || !strings.HasSuffix(errs.String(), "interrupted\n") || len(s.values) != 0 {
			t.Errorf("%v: exit code %d, %q, values %q", args, code, &errs, s.values)
		}
	}
}
