package manual

import (
	"flag"
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

var withPatroni = flag.Bool("manual.patroni", false, "also run the release check with PostgreSQL and Patroni")

func TestDatabaseFailover(t *testing.T) {
	if !*withPatroni {
		return
	}
	needs(t, "patroni", "psql", "haproxy")
	l := newLab(t)
	l.programs = append(l.programs, harness.NATSCLI(t))
	l.boot("admin")
	l.startDev(3)
	// PostgreSQL refuses to run as root. The page runs patroni only in the background, so the function may replace its shell.
	l.do(`mount -n -t tmpfs tmpfs /dev/shm
		install -d -o postgres /var/lib/demo; cd /var/lib/demo
		patroni() { exec setpriv --reuid postgres --regid postgres --init-groups /usr/bin/patroni "$@"; }
		touch /var/log/db-{1,2}.log; ln -s /var/log/db-{1,2}.log .`, "admin")
	p := l.open("docs/use/database-failover.md")
	p.follow("1. Write the callback", "2. Start two database servers", "3. Follow the key")
	// The subscription prints nothing when it begins. The watchers are sync and nats.
	p.do(`until [ "$(kvorum clients -o json | grep -o '"watches":"1"' | wc -l)" -ge 2 ]; do sleep 0.1; done`, "admin")
	p.followRest()
}
