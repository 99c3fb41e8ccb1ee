package main

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestCheckSpace(t *testing.T) {
	o := options{gigabytes: 20}
	if _, err := checkSpace(o, 95*giga); err != nil {
		t.Errorf("with 95 GB free: %v", err)
	}
	if _, err := checkSpace(o, 40*giga); err == nil || !strings.Contains(err.Error(), "enough for 7.8 GB") {
		t.Errorf("with 40 GB free: %v", err)
	}
}

func TestMissedGoals(t *testing.T) {
	bounded := step{bounded: true}
	for name, c := range map[string]struct {
		result
		missed bool
	}{
		"at the limits":            {result{step: bounded, longest: waitMax, memory: memoryBytes}, false},
		"a long wait":              {result{step: bounded, longest: waitMax + 1}, true},
		"a failed write":           {result{step: bounded, failed: 1, failure: errors.New("timeout")}, true},
		"a long wait in a restart": {result{longest: time.Minute}, false},
		"memory in a restart":      {result{memory: memoryBytes + 1}, true},
	} {
		if err := missedGoals([]result{c.result}); (err != nil) != c.missed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestStepsAreChecked(t *testing.T) {
	for steps, want := range map[string]string{"backup,delete-parts": "", "defrag": "none of alone,", "delete,delete-parts": "only one delete"} {
		if _, err := flags([]string{"--bin", "b", "--steps", steps}); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v", steps, err)
		}
	}
}
