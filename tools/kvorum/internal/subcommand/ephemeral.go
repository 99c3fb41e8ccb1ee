package subcommand

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/admin/changeset"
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

// Skip is the changeset.Filter of the flag.
func (f *EphemeralFilter) Skip(versions ...*client.KeyValue) bool {
	return changeset.SkipEphemeral(f.Include, &f.Skipped)(versions...)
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

// SkipEphemeralFlag defines --skip-ephemeral in fs, for a command that copies keys. Without that flag, the command must fail
// instead of omitting a key that may be an overridden setting: see changeset.MayBeOverride.
func SkipEphemeralFlag(fs *pflag.FlagSet) *bool {
	return fs.Bool("skip-ephemeral", false, "leave out keys with a TTL, and settings that a lease overrides, instead of failing")
}

// NameKeys returns a phrase such as "/a and 2 more keys". keys must not be empty.
func NameKeys(keys []string) string {
	switch first := KeyText(keys[0]); len(keys) {
	case 1:
		return first
	case 2:
		return first + " and " + KeyText(keys[1])
	default:
		return fmt.Sprintf("%s and %d more keys", first, len(keys)-1)
	}
}
