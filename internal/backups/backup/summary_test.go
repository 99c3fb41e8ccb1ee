package backup

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The size is that of all files, and also known of a backup that comes through a pipe.
func TestSummarySize(t *testing.T) {
	dir := followed(t)
	all, err := Summaries(dir)
	if err != nil || len(all) != 2 {
		t.Fatalf("%+v, %v", all, err)
	}
	var want int64
	for _, name := range []string{fileName(20, baseFile), fileName(20, eventsFile)} {
		info, err := os.Stat(filepath.Join(dir, name))
		must.OK(t, err)
		want += info.Size()
	}
	if all[1].Bytes != want {
		t.Errorf("two files have %d bytes, want %d", all[1].Bytes, want)
	}

	whole, err := os.ReadFile(filepath.Join(dir, fileName(20, baseFile)))
	must.OK(t, err)
	pipe := filepath.Join(t.TempDir(), "pipe")
	must.OK(t, syscall.Mkfifo(pipe, 0o600))
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(pipe, whole, 0) }()
	all, err = Summaries(pipe)
	if err != nil || all[0].Bytes != int64(len(whole)) {
		t.Errorf("a pipe: %+v, %v, want %d bytes", all, err, len(whole))
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}
