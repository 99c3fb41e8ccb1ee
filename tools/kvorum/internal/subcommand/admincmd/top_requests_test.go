package admincmd

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// TestCountsRequests: rates cover all members since the previous sample, also across restarts.
func TestCountsRequests(t *testing.T) {
	start := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	stats := func(second, started, puts, errors int) *nodeStats {
		s := &nodeStats{at: start.Add(time.Duration(second) * time.Second)}
		text := fmt.Sprintf(`{"started":%q,"endpoints":[{"name":"put","num_requests":%d,"num_errors":%d,"processing_time":%d},
			{"name":"lock","num_requests":%d,"processing_time":1},{"name":"batch","num_requests":%[3]d}]}`,
			start.Add(time.Duration(started)*time.Second).Format(time.RFC3339), puts, errors, puts*2e6, puts)
		must.OK(t, json.Unmarshal([]byte(text), s))
		return s
	}
	r := requestCounters{}
	for _, step := range []struct {
		now  []*nodeStats
		want string
	}{
		{[]*nodeStats{stats(0, 0, 1000, 100), nil}, "[] - -"},
		{[]*nodeStats{stats(2, 0, 1020, 104), stats(2, 0, 500, 0)}, "[{lock 10 0 0} {put 10 2 0.002}] 20 -"},
		{[]*nodeStats{nil, stats(4, 0, 500, 0)}, "[] - 0"},
		{[]*nodeStats{stats(6, 0, 1040, 104), stats(6, 5, 20, 0)}, "[{lock 15 0 0} {put 15 0 0.002}] 10 20"},
	} {
		members := []memberReport{{Name: "node-1"}, {Name: "node-2"}}
		got := fmt.Sprint(r.count(members, step.now))
		for _, m := range members {
			if m.Requests == nil {
				got += " -"
			} else {
				got += fmt.Sprintf(" %v", *m.Requests)
			}
		}
		if got != step.want {
			t.Errorf("got %s, want %s", got, step.want)
		}
	}
}
