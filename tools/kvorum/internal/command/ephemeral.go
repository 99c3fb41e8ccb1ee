package command

import (
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/client"
)

// EphemeralFilter makes commands that handle configuration skip keys with a lease or TTL, which belong to running programs.
type EphemeralFilter struct {
	Include bool
	Skipped int
}

// NewEphemeralFilter defines --include-ephemeral in fs.
func NewEphemeralFilter(fs *pflag.FlagSet) *EphemeralFilter {
	f := &EphemeralFilter{}
	fs.BoolVar(&f.Include, "include-ephemeral", false, "do not skip keys with a lease or TTL")
	return f
}

// Skip reports whether to leave out a key because one of the given versions has a lease or TTL, and counts it. A version may be
// nil.
func (f *EphemeralFilter) Skip(versions ...*client.KeyValue) bool {
	for _, kv := range versions {
		if !f.Include && kv != nil && kv.Ephemeral() {
			f.Skipped++
			return true
		}
	}
	return false
}

// Report prints how many keys were skipped, if any.
func (f *EphemeralFilter) Report(s *Session) {
	switch {
	case f.Skipped == 1:
		s.Logf("skipped 1 key with a lease or TTL: --include-ephemeral includes it")
	case f.Skipped > 1:
		s.Logf("skipped %d keys with a lease or TTL: --include-ephemeral includes them", f.Skipped)
	}
}
