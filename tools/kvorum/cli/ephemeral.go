package cli

import (
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/client"
)

// ephemeralFilter keeps the keys of running programs out of commands that handle configuration.
type ephemeralFilter struct {
	include bool
	skipped int
}

func newEphemeralFilter(fs *pflag.FlagSet) *ephemeralFilter {
	f := &ephemeralFilter{}
	fs.BoolVar(&f.include, "include-ephemeral", false, "do not skip keys with a lease or TTL")
	return f
}

// skip reports whether to leave out a key that has these versions, of which any may be nil.
func (f *ephemeralFilter) skip(versions ...*client.KeyValue) bool {
	for _, kv := range versions {
		if !f.include && kv != nil && kv.Ephemeral() {
			f.skipped++
			return true
		}
	}
	return false
}

// report prints how many keys were skipped, if any.
func (f *ephemeralFilter) report(s *session) {
	switch {
	case f.skipped == 1:
		s.logf("skipped 1 key with a lease or TTL: --include-ephemeral includes it")
	case f.skipped > 1:
		s.logf("skipped %d keys with a lease or TTL: --include-ephemeral includes them", f.skipped)
	}
}
