package timing

import (
	"testing"
	"time"
)

func TestSet(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"5000": 5 * time.Second, "2.5s": 2500 * time.Millisecond, "500": minElection, "1m": maxElection,
		"": 0, "0": 0, "0s": 0, "5": 0, "499ms": 0, "61s": 0, "-1s": 0, "1.5": 0, "soon": 0, "99999999999999999999": 0,
	} {
		var s Scale
		if err := s.Set(text); time.Duration(s) != want || (err == nil) != (want != 0) {
			t.Errorf("%q: %v, %v; want %v", text, time.Duration(s), err, want)
		}
	}
}
