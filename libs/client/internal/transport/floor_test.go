package transport

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// A write takes a newer floor only if none of its attempts can have taken effect below it.
func TestNewerFloor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		for name, c := range map[string]struct {
			uncertainSince, leader time.Time
			omit, want             bool
		}{
			"the only attempt":              {time.Time{}, now.Add(time.Hour), false, true},
			"the only attempt, twice":       {time.Time{}, now, true, true},
			"a recent other attempt":        {now.Add(-time.Second), now, false, true},
			"a recent other attempt, twice": {now.Add(-time.Second), now, true, false},
			"an old other attempt":          {now.Add(-13 * time.Second), now.Add(-time.Hour), false, false},
			"this machine was frozen":       {now.Add(-time.Second), now.Add(time.Minute), false, false},
		} {
			k := &call{uncertainSince: c.uncertainSince}
			r := k.withFloor(&Request{Header: nats.Header{api.HeaderRequestFloor: {"old"}}}, []string{"new"}, strconv.FormatInt(c.leader.UnixMilli(), 10), c.omit)
			if (r != nil) != c.want || r != nil && (r.Header.Get(api.HeaderRequestFloor) == "new") == c.omit {
				t.Errorf("%s: %+v", name, r)
			}
		}
	})
}
