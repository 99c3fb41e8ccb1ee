package cli_test

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// A flag of another verb is an error, or a warning in the commands that accepted it in a release.
func TestFlagsOfVerbs(t *testing.T) {
	url := cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		"kv.>": func(*nats.Msg) *nats.Msg { return refuse(api.Errorf(api.KindBadRequest, "received")) },
	})
	const sent = "kvorum: bad_request: received\n"
	for line, want := range map[string]string{
		"role grant db read /db/ --prefix":         sent,
		"lease revoke 0000000000000001 --note why": sent,
		"user add alice --no-password":             sent,
		"member update a --route-address a:1":      sent,
		"role add db --prefix=false":               sent,
		"role add db --prefix":                     "kvorum: --prefix does not apply to add, and is ignored\n" + sent,
		"lease --id 1 revoke 0000000000000001":     "kvorum: --id does not apply to revoke, and is ignored\n" + sent,
		"user delete alice --no-password":          "kvorum: --no-password does not apply to delete, and is ignored\n" + sent,
		"member remove a --peer-address a:1":       "kvorum: --peer-address does not apply to remove: see kvorum member --help\n",
	} {
		if _, _, stderr := run(t, "", strings.Fields(line+" --server "+url)...); stderr != want {
			t.Errorf("kvorum %s: %q, want %q", line, stderr, want)
		}
	}
}
