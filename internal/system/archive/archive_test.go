package archive

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func gzipped(t testing.TB, data []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(data)
	must.OK(t, errors.Join(err, w.Close()))
	return b.Bytes()
}

func readAll(data []byte) (string, error) {
	r, _, err := Open(bytes.NewReader(data), func(header []byte) bool { return bytes.HasPrefix(header, []byte("OWN")) })
	if err != nil {
		return "", err
	}
	contents, err := io.ReadAll(r)
	return string(contents), err
}

func TestOpen(t *testing.T) {
	var tarred, zipped bytes.Buffer
	tw, zw := tar.NewWriter(&tarred), zip.NewWriter(&zipped)
	_, err := zw.Create("snapshot.db")
	must.OK(t, errors.Join(err, zw.Close(), tw.WriteHeader(&tar.Header{Name: "snapshot.db"}), tw.Close()))
	own := "OWN" + strings.Repeat(" ", tarMagicAt-3) + "ustar"
	for _, want := range []string{"", "plain", own} {
		for _, data := range [][]byte{[]byte(want), gzipped(t, []byte(want))} {
			if got, err := readAll(data); err != nil || got != want {
				t.Errorf("%q is read as %q, %v", data, got, err)
			}
		}
	}
	whole := gzipped(t, []byte("plain"))
	for _, c := range []struct {
		data []byte
		want string
	}{
		{tarred.Bytes(), "tar archive"}, {gzipped(t, tarred.Bytes()), "tar archive"}, {zipped.Bytes(), "zip archive"},
		{gzipped(t, whole), "twice"}, {whole[:len(whole)-1], "truncated"}, {whole[:4], "truncated"},
	} {
		if _, err := readAll(c.data); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.20q: %v, want %q", c.data, err, c.want)
		}
	}
}

func FuzzOpen(f *testing.F) {
	f.Add([]byte("plain"))
	f.Add([]byte("BZh"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if got, err := readAll(gzipped(t, data)); err == nil && got != string(data) {
			t.Errorf("%q is read as %q", data, got)
		}
	})
}
