package stamp

import (
	"math"
	"testing"
	"time"
)

// One id is applied in each second, so the numbers are ages.
func TestSchedule(t *testing.T) {
	s, o := Schedule{Retention: 15 * time.Second}, Observation{IDs: 1000, Serving: true}
	run := func(what string, seconds int, wantFloor, wantEvictable uint64) {
		t.Helper()
		var floor, evictable uint64
		for range seconds {
			o.Now, o.IDs = o.Now+time.Second, o.IDs+1
			floor, evictable = s.Observe(o)
		}
		if floor != wantFloor || evictable != wantEvictable {
			t.Errorf("%s: the floor is %d and %d ids are evictable, want %d and %d", what, floor, evictable, wantFloor, wantEvictable)
		}
	}
	run("the ids that a node starts with count as new", 12, 1, 0)
	run("later", 88, 1100-12+1, 1100-20)
	o.Crowded = true
	run("short of room", 1, 1101-12+1, 1101-15)
	o.Now += time.Hour
	run("a pause counts as two seconds", 1, 1103-12+1, 1103-15)
	o.Serving = false
	run("a follower", 98, 1200-12+1, 0)
	o.Serving = true
	run("a new leader first announces its floor", 3, 1203-12+1, 0)
	run("and then evicts", 1, 1204-12+1, 1204-15)
	if len(s.applied) > 13 {
		t.Errorf("%d samples are kept", len(s.applied))
	}
}

func TestClientFloors(t *testing.T) {
	const uid = "0123456789abcdef"
	for text, want := range map[string]uint64{
		ForClient(uid, 77): 77, ForClient("f"+uid, 77): math.MaxUint64, "none": 1, "": 1, "01234567.0": 1, "01234567.x": 1,
	} {
		if got := FromClient(uid, text); got != want {
			t.Errorf("%q is the floor %d, want %d", text, got, want)
		}
	}
}

// No header makes a request newer than its node's stamp, or removes that.
func FuzzHeader(f *testing.F) {
	for _, text := range []string{"", "0-0", "3-99", "99-3", "-1--1", "99999999999999999999-1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := Stamp{5, 7}.Oldest(Parse(text))
		if s.Floor == 0 || s.Floor > 5 || s.AuthRevision == 0 || s.AuthRevision > 7 || Parse(s.String()) != s {
			t.Errorf("%q makes the stamp %v", text, s)
		}
	})
}
