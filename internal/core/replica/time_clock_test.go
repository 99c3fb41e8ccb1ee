package replica

import "testing"

const (
	day   = 24 * hour
	year  = 365 * day
	today = 56 * year
)

var three = []uint64{1, 2, 3}

func TestTimeOfThreeVoters(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, own int64
		peers         []int64
		want          int64
	}{
		"all agree":                       {today - hour, today, []int64{today - second, today - second}, today},
		"leader ahead":                    {today - hour, today + year, []int64{today, today - second}, today},
		"leader behind":                   {today - hour, today - year, []int64{today, today + 5*second}, today},
		"follower ahead":                  {today - hour, today, []int64{today + year, today}, today},
		"leader ahead, one down":          {today - hour, today + day, []int64{today}, today},
		"leader behind, one down":         {today - hour, today - day, []int64{today}, today},
		"follower behind, one down":       {today - hour, today, []int64{today - day}, today},
		"leader ahead in a new cluster":   {0, today + year, []int64{today}, today},
		"all were off for a year":         {today - year, today, []int64{today, today}, today},
		"two were off for a year":         {today - year, today, []int64{today}, today},
		"all are behind":                  {today, today - day, []int64{today - day, today - day}, today},
		"one far ahead, one further back": {today, today + year, []int64{today - 50*year}, today},
	} {
		var clock clusterClock
		clock.Recorded(c.recorded, 1)
		for i, wall := range c.peers {
			clock.Heard(uint64(i+2), wall, 1)
		}
		if got := clock.Time(c.own, 1, three); got != c.want {
			t.Errorf("%s: off by %d s", name, (got-c.want)/second)
		}
	}
}

func TestOnlyRecentReadingsOfVotersCount(t *testing.T) {
	var clock clusterClock
	clock.Heard(2, today-day, 0)
	if got := clock.Time(today, second, three); got != today-day+second {
		t.Errorf("with a recent reading: off by %d s", (got-today)/second)
	}
	if clock.Time(today, second, []uint64{1}) != today || clock.Time(today, clockReadingAge+1, three) != today {
		t.Error("the reading of a learner, or an old one, was used")
	}
}

// single is a one-node cluster that records the time of each entry.
type single struct {
	clusterClock
	now, last int64
}

// write makes an entry after some time, with the wall clock off by so much. It returns the error of the entry's time.
func (s *single) write(t *testing.T, after, off int64) int64 {
	t.Helper()
	s.now += after
	time := s.Time(today+s.now+off, s.now, []uint64{1})
	if time < s.last {
		t.Fatalf("the time went back by %d ns", s.last-time)
	}
	s.last = time
	s.Recorded(time, s.now)
	return time - today - s.now
}

func TestSingleNodeIgnoresAJumpThatIsCorrected(t *testing.T) {
	var s single
	for i, off := range []int64{0, year, year, 0, 0, year, year, 0} {
		if got := s.write(t, clockJumpDelay*2/3, off); got != 0 {
			t.Errorf("entry %d is off by %d s", i, got/second)
		}
	}
}

func TestSingleNodeAfterDowntime(t *testing.T) {
	var week, long single
	week.Recorded(today-7*day, 0)
	if got := week.write(t, second, 0); got != 0 {
		t.Errorf("after a week: off by %d s", got/second)
	}
	long.Recorded(today-year, 0)
	if before, after := long.write(t, second, 0), long.write(t, clockJumpDelay, 0); before != -year || after != 0 {
		t.Errorf("after a year: off by %d s, then by %d s", before/second, after/second)
	}
}

func TestTimeConvergesAfterAClockWasSetBack(t *testing.T) {
	var s single
	s.write(t, 0, 2*hour)
	for i, want := range []int64{90, 60, 30, 0, 0} {
		if got := s.write(t, hour, 0) / (60 * second); got != want {
			t.Errorf("after %d hours: %d minutes ahead, want %d", i+1, got, want)
		}
	}
}
