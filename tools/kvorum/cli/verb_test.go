package cli_test

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// A flag of another verb is an error.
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
		"role add db --prefix=false":               "kvorum: --prefix does not apply to add: leave the flag out\n",
		"role add db --prefix":                     "kvorum: --prefix does not apply to add: leave the flag out\n",
		"lease --id 1 revoke 0000000000000001":     "kvorum: --id does not apply to revoke: leave the flag out\n",
		"user delete alice --no-password":          "kvorum: --no-password does not apply to delete: leave the flag out\n",
		"member remove a --peer-address a:1":       "kvorum: --peer-address does not apply to remove: leave the flag out\n",
		"import etcd a.db . --on-conflict fail":    "kvorum: --on-conflict does not apply to etcd: leave the flag out\n",
		"import etcd a.db . --until-idle 1s":       "kvorum: --until-idle does not apply to a snapshot file: leave the flag out\n",
		"import etcd a.db . --cacert ca.crt":       "kvorum: --cacert does not apply to a snapshot file: leave the flag out\n",
		"lock --list /a":                           sent,
		"lock --list /a --wait 1s":                 "kvorum: --wait does not apply to --list: leave the flag out\n",
		"lock --list /a --ttl 5s":                  "kvorum: --ttl does not apply to --list: leave the flag out\n",
		"elect /a --ttl 5s":                        "kvorum: --ttl does not apply to elect without VALUE: leave the flag out\n",
	} {
		if _, _, stderr := run(t, "", strings.Fields(line+" --server "+url)...); stderr != want {
			t.Errorf("kvorum %s: %q, want %q", line, stderr, want)
		}
	}
}
