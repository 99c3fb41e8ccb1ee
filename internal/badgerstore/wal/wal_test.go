package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/testseed"
)

var ok = must.OK

// stored is a record as it must be found again.
type stored struct {
	at   Position
	data []byte
}

// contents opens the log and returns all that is in it.
func contents(t testing.TB, dir string, opts Options) (*Log, []stored, error) {
	t.Helper()
	var found []stored
	l, err := Open(dir, opts, func(at Position, record []byte) error {
		found = append(found, stored{at, bytes.Clone(record)})
		return nil
	})
	if err == nil {
		t.Cleanup(func() { l.Close() })
	}
	return l, found, err
}

func random(rng *rand.Rand, most int) []byte {
	b := make([]byte, rng.IntN(most))
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

func same(t testing.TB, what string, got, want []stored) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%s: %d records, want %d", what, len(got), len(want))
	}
	for i := range want {
		if got[i].at != want[i].at || !bytes.Equal(got[i].data, want[i].data) {
			t.Fatalf("%s: record %d of %d is another one", what, i, len(want))
		}
	}
}

// TestAgainstModel appends, releases, reads and opens again at random. What Open
// finds begins where Release said or earlier, and has all that came after.
func TestAgainstModel(t *testing.T) {
	rng := testseed.New(t)
	for range 10 {
		dir := t.TempDir()
		opts := Options{SegmentBytes: 1 << (12 + rng.IntN(9)), Spares: 1 + rng.IntN(3)}
		l, _, err := contents(t, dir, opts)
		ok(t, err)
		var want []stored
		for range 300 {
			switch n := rng.IntN(100); {
			case n < 80:
				data := random(rng, []int{100, 5000, 60_000}[rng.IntN(3)])
				at, err := l.Append(data)
				ok(t, err)
				want = append(want, stored{at, data})
			case n < 90 && len(want) > 0:
				drop := rng.IntN(len(want))
				ok(t, l.Release(want[drop].at))
				want = want[drop:]
			case n < 95 && len(want) > 0:
				from := rng.IntN(len(want))
				part := want[from : from+1+rng.IntN(len(want)-from)]
				var got []stored
				ok(t, Read(dir, part[0].at, func(record []byte) (bool, error) {
					got = append(got, stored{part[len(got)].at, bytes.Clone(record)})
					return len(got) < len(part), nil
				}))
				same(t, "read", got, part)
			default:
				if rng.IntN(2) == 0 {
					ok(t, l.Close())
				}
				var got []stored
				l, got, err = contents(t, dir, opts)
				ok(t, err)
				if len(got) < len(want) {
					t.Fatalf("%d records are left of %d", len(got), len(want))
				}
				same(t, "opened", got[len(got)-len(want):], want)
			}
		}
	}
}

// written is a log of some records and the path of its only segment.
func written(t *testing.T, rng *rand.Rand) (dir, path string, records []stored) {
	t.Helper()
	dir = t.TempDir()
	l, _, err := contents(t, dir, Options{})
	ok(t, err)
	for range 10 {
		data := random(rng, 9000)
		at, err := l.Append(data)
		ok(t, err)
		records = append(records, stored{at, data})
	}
	return dir, l.file.Name(), records
}

// TestTorn: a record that was not written to its end is not there, the others are,
// and the log goes on.
func TestTorn(t *testing.T) {
	rng := testseed.New(t)
	for range 30 {
		dir, path, want := written(t, rng)
		last := want[len(want)-1]
		size := recordHead + int64(len(last.data))
		raw, err := os.ReadFile(path)
		ok(t, err)
		// Blocks reach the device in any order.
		lost := last.at.Offset + rng.Int64N(size)
		clear(raw[lost:min(roundUp(lost+1), last.at.Offset+size)])
		ok(t, os.WriteFile(path, raw, 0o600))
		l, got, err := contents(t, dir, Options{})
		ok(t, err)
		if len(got) != len(want) { // else there were only zeros
			want = want[:len(want)-1]
		}
		same(t, "torn", got, want)
		data := random(rng, 9000)
		at, err := l.Append(data)
		ok(t, err)
		_, got, err = contents(t, dir, Options{})
		ok(t, err)
		same(t, "continued", got, append(want, stored{at, data}))
	}
}

// TestDamaged: a bit that is wrong before the last record is noticed.
func TestDamaged(t *testing.T) {
	rng := testseed.New(t)
	for range 50 {
		dir, path, want := written(t, rng)
		raw, err := os.ReadFile(path)
		ok(t, err)
		at := rng.Int64N(want[len(want)-1].at.Offset)
		if at >= headerBytes && at < blockBytes {
			at = 0 // nothing is there
		}
		raw[at] ^= 1 << rng.IntN(8)
		ok(t, os.WriteFile(path, raw, 0o600))
		if _, _, err := contents(t, dir, Options{}); !errors.Is(err, ErrDamaged) {
			t.Fatalf("a bit of byte %d: %v", at, err)
		}
	}
}

// TestDamagedSegment: so is one that ends too early, or is missing between others.
func TestDamagedSegment(t *testing.T) {
	for name, damage := range map[string]func(paths []string) error{
		"last record": func(paths []string) error {
			raw, err := os.ReadFile(paths[0])
			raw[len(bytes.TrimRight(raw, "\x00"))-1] ^= 1
			return errors.Join(err, os.WriteFile(paths[0], raw, 0o600))
		},
		"replaced": func(paths []string) error { return os.Rename(paths[0], paths[1]) },
	} {
		dir := t.TempDir()
		opts := Options{SegmentBytes: 64 << 10}
		l, _, err := contents(t, dir, opts)
		ok(t, err)
		for range 20 {
			_, err := l.Append(bytes.Repeat([]byte{1}, 10_000))
			ok(t, err)
		}
		paths, err := filepath.Glob(filepath.Join(dir, "*.wal"))
		ok(t, err)
		ok(t, damage(paths))
		if _, _, err := contents(t, dir, opts); err == nil {
			t.Errorf("%s: it was opened", name)
		} else {
			t.Log(err)
		}
	}
}

// TestOneWrite: an Append is one write, to a file that is flushed with it.
func TestOneWrite(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	writes := func() (n int) {
		raw, err := os.ReadFile("/proc/thread-self/io")
		if err != nil {
			t.Skip(err)
		}
		_, rest, _ := strings.Cut(string(raw), "syscw: ")
		_, err = fmt.Sscan(rest, &n)
		ok(t, err)
		return n
	}
	l, _, err := contents(t, t.TempDir(), Options{})
	ok(t, err)
	more := 0
	for range 100 {
		flags, err := unix.FcntlInt(l.file.Fd(), unix.F_GETFL, 0)
		ok(t, err)
		if flags&unix.O_DSYNC == 0 {
			t.Fatal("writes are not flushed")
		}
		before := writes()
		_, err = l.Append(make([]byte, 20_000))
		ok(t, err)
		if writes()-before > 1 {
			more++
		}
	}
	if more > 10 { // the runtime may write to wake itself
		t.Errorf("%d of 100 records took several writes", more)
	}
}

// FuzzOpen: whatever is in a segment, it is read without a crash, and twice as the same.
func FuzzOpen(f *testing.F) {
	dir := f.TempDir()
	l, _, err := contents(f, dir, Options{})
	ok(f, err)
	_, err = l.Append([]byte("a record"))
	ok(f, err)
	raw, err := os.ReadFile(l.file.Name())
	ok(f, err)
	f.Add(raw[blockBytes : blockBytes+50])
	f.Fuzz(func(t *testing.T, records []byte) {
		dir := t.TempDir()
		content := append(bytes.Clone(raw[:blockBytes]), records...)
		ok(t, os.WriteFile(path(dir, 1, used), content, 0o600))
		l, first, err := contents(t, dir, Options{})
		if err != nil {
			return
		}
		ok(t, l.Close())
		_, again, err := contents(t, dir, Options{})
		ok(t, err)
		same(t, "again", again, first)
	})
}

// BenchmarkAppend is the cost of one durable record.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{400, 10_000, 60_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			l, _, err := contents(b, b.TempDir(), Options{})
			ok(b, err)
			data := make([]byte, size)
			for b.Loop() {
				at, err := l.Append(data)
				ok(b, err)
				ok(b, l.Release(at))
			}
		})
	}
}
