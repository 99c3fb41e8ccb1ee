package testkit

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/core/store"
)

const Keys = 60

// KeyNumber makes keys that are each other's prefixes and neighbours.
func KeyNumber(n int) (key []byte) {
	for n++; n > 0; n /= 3 {
		n--
		key = append(key, "\x00a\xff"[n%3])
	}
	return key
}

// ShowAll shows all keys as of ts. It may run in any goroutine.
func ShowAll(s store.State, ts store.TS) string {
	v, err := s.Read(ts)
	if err != nil {
		return err.Error()
	}
	defer v.Close()
	return Show(v, nil, nil, false) + ShowEach(v)
}

// ShowEach shows all keys that there may be, one by one.
func ShowEach(v store.View) string {
	var out strings.Builder
	for n := range Keys {
		value, err := v.Get(KeyNumber(n))
		if errors.Is(err, store.ErrNotFound) {
			err = nil
		}
		fmt.Fprintf(&out, "%d=%s %v\n", n, value, err)
	}
	return out.String()
}

// Differ leaves out the lines that a and b begin with.
func Differ(a, b string) (string, string) {
	for {
		lineA, restA, _ := strings.Cut(a, "\n")
		lineB, restB, more := strings.Cut(b, "\n")
		if lineA != lineB || !more {
			return a, b
		}
		a, b = restA, restB
	}
}

func Dump(t *testing.T, v store.View, lower, upper []byte, reverse bool) string {
	t.Helper()
	out := Show(v, lower, upper, reverse)
	if strings.HasSuffix(out, "!") {
		t.Fatal(out)
	}
	return out
}

// Show shows a range, and an error with a "!" at the end.
func Show(v store.View, lower, upper []byte, reverse bool) string {
	return ShowRest(v.Scan(lower, upper, reverse))
}

// ShowRest reads an iterator to its end and closes it.
func ShowRest(it store.Iterator) string {
	defer it.Close()
	var out strings.Builder
	for it.Next() {
		fmt.Fprintf(&out, "%q=%s\n", it.Key(), it.Value())
	}
	if err := it.Err(); err != nil {
		fmt.Fprintf(&out, "%v!", err)
	}
	return out.String()
}

func CountVersions(t *testing.T, s store.State) int {
	t.Helper()
	v, err := s.Read(99_999)
	ok(t, err)
	defer v.Close()
	n := 0
	ok(t, v.Versions(func(store.Mutation) error {
		n++
		return nil
	}))
	return n
}

// CheckRuns checks that tables of a level that share a key contain no other key.
func CheckRuns(t *testing.T, s interface {
	Tables() ([]badger.TableInfo, error)
}) {
	t.Helper()
	tables, err := s.Tables()
	ok(t, err)
	slices.SortFunc(tables, func(a, b badger.TableInfo) int { return cmp.Or(a.Level-b.Level, y.CompareKeys(a.Left, b.Left)) })
	for i := 1; i < len(tables); i++ {
		a, b := tables[i-1], tables[i]
		if a.Level > 0 && a.Level == b.Level && y.SameKey(a.Right, b.Left) && !y.SameKey(a.Left, b.Right) {
			t.Fatalf("level %d: key %q is split over tables with other keys", a.Level, y.ParseKey(a.Right))
		}
	}
}
