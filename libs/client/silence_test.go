package client

import "testing"

// Silence is told once, and its end once, however long either lasts.
func TestQuiet(t *testing.T) {
	var q silenceDetector
	var heard uint64
	reported := ""
	for _, step := range []struct {
		progress bool
		checks   int
		want     string
	}{
		{true, 3 * silenceChecks, ""}, {false, silenceChecks - 1, ""}, {true, 1, ""},
		{false, 3 * silenceChecks, "silent "}, {true, 3 * silenceChecks, "silent heard "},
		{false, silenceChecks, "silent heard silent "},
	} {
		for range step.checks {
			if step.progress {
				heard++
			}
			if q.check(heard) {
				reported += map[bool]string{true: "silent ", false: "heard "}[q.reported]
			}
		}
		if reported != step.want {
			t.Fatalf("after %+v: told %q", step, reported)
		}
	}
}
