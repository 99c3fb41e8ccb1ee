package maintenance

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestTakeover(t *testing.T) {
	var purge takeover
	for _, c := range []struct {
		second, before int64
		from, want     string
	}{
		{0, 5, "/b/1", "nothing"}, {1, 5, "/b/2", "nothing"}, {2, 5, "/b/2", "nothing"},
		{3, 5, "/b/2", "an empty step"}, {9, 5, "/b/3", "nothing"}, // the client's step was slow
		{11, 5, "/b/3", "an empty step"}, {11, 5, "/b/3", "the step"}, {11, 5, "/b/4", "the step"},
		{12, 9, "/b/4", "nothing"}, // another purge
	} {
		got := "the step"
		if step := purge.step(&kvpb.BucketPurgeRequest{Bucket: "b", From: []byte(c.from), Before: c.before}, time.Unix(c.second, 0)); step == nil {
			got = "nothing"
		} else if string(step.To) == c.from {
			got = "an empty step"
		}
		if got != c.want {
			t.Fatalf("at %+v, the leader proposes %s", c, got)
		}
	}
}
