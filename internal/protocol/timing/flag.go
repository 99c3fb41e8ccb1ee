package timing

import (
	"errors"
	"strings"
	"time"
)

// The allowed range of election timeouts. The shortest timeout covers two heartbeats of a leader that has the default timeout.
const (
	minElection = 500 * time.Millisecond
	maxElection = time.Minute
)

var errInvalid = errors.New("want a duration such as 5s or a number of milliseconds, from 500ms to 1m")

// Check refuses an election timeout that is out of range.
func (s Scale) Check() error {
	if s.Election() < minElection || s.Election() > maxElection {
		return errInvalid
	}
	return nil
}

// Set implements pflag.Value. It takes a duration or, as etcd does, a number of milliseconds.
func (s *Scale) Set(text string) error {
	if strings.Trim(text, "0123456789") == "" {
		text += "ms"
	}
	d, err := time.ParseDuration(text)
	if err != nil || d == 0 || Scale(d).Check() != nil {
		return errInvalid
	}
	*s = Scale(d)
	return nil
}

// String implements pflag.Value.
func (s Scale) String() string { return s.Election().String() }

// Type implements pflag.Value.
func (Scale) Type() string { return "duration" }
