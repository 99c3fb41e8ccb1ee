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
	const exists = "kvorum: . already exists: choose a new file name\n"
	for line, want := range map[string]string{
		"role grant db read /db/ --prefix":         sent,
		"lease revoke 0000000000000001 --note why": sent,
		"user add alice --no-password":             sent,
		"member update a --route-address a:1":      sent,
		"role add db --prefix=false":               "kvorum: --prefix does not apply to add, and is ignored\n" + sent,
		"role add db --prefix":                     "kvorum: --prefix does not apply to add, and is ignored\n" + sent,
		"lease --id 1 revoke 0000000000000001":     "kvorum: --id does not apply to revoke, and is ignored\n" + sent,
		"user delete alice --no-password":          "kvorum: --no-password does not apply to delete, and is ignored\n" + sent,
		"member remove a --peer-address a:1":       "kvorum: --peer-address does not apply to remove: see kvorum member --help\n",
		"member list --peer-address=":              "kvorum: warning: --peer-address is empty, and is ignored\nkvorum: --peer-address does not apply to list, and is ignored\n" + sent,
		"import etcd a.db . --on-conflict fail":    "kvorum: --on-conflict does not apply to etcd, and is ignored\n" + exists,
		"import etcd a.db . --until-idle 1s":       "kvorum: --until-idle does not apply to a snapshot file, and is ignored\n" + exists,
		"import etcd a.db . --cacert ca.crt":       "kvorum: --cacert does not apply to a snapshot file, and is ignored\n" + exists,
		"lock --list /a":                           sent,
		"lock --list /a --wait 1s":                 "kvorum: --wait does not apply to --list, and is ignored\n" + sent,
		"lock --list /a --ttl 5s":                  "kvorum: --ttl does not apply to --list, and is ignored\n" + sent,
		"elect /a --ttl 5s":                        "kvorum: --ttl does not apply to elect without VALUE, and is ignored\n" + sent,
	} {
		if _, _, stderr := run(t, "", strings.Fields(line+" --server "+url)...); stderr != want {
			t.Errorf("kvorum %s: %q, want %q", line, stderr, want)
		}
	}
}
