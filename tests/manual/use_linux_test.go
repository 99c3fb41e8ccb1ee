package manual

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

// develop starts a machine with a new development cluster, as the quick start does.
func develop(t *testing.T, nodes int) *lab {
	t.Helper()
	l := newLab(t, "admin")
	l.startDev(nodes)
	return l
}

func (l *lab) startDev(nodes int) {
	l.t.Helper()
	l.do(fmt.Sprintf(`(kvorum dev --nodes %d --data-dir ./data >/var/log/dev.log 2>&1 &)
		until grep -qsx ready /var/log/dev.log; do sleep 0.1; done`, nodes), "admin")
}

// TestQuickStart follows the pages that begin with the nats command. The cluster of make run stands in for that of Compose.
func TestQuickStart(t *testing.T) {
	t.Parallel()
	needs(t, "jq")
	nats := harness.NATSCLI(t)
	open := func(t *testing.T, file string, nodes int) *page {
		l := newLab(t)
		l.programs = append(l.programs, nats)
		l.boot("admin")
		l.startDev(nodes)
		return l.open(file, newMask(`^\d\d:\d\d:\d\d`, "TIME"))
	}
	t.Run("README", func(t *testing.T) {
		p := open(t, "README.md", 3)
		p.followNext("Quick start") // nats prints "Subscribing" before it subscribes
		p.do(`until kvorum clients -o json | grep -q '"watches":"1"'; do sleep 0.1; done`, "admin")
		p.follow("Quick start")
		p.do("kill -9 $(cat data/node-2.pid)", "admin")
		p.followRest()
	})
	t.Run("nats", func(t *testing.T) { open(t, "docs/use/nats.md", 3).followRest() })
	t.Run("service-registration", func(t *testing.T) {
		p := open(t, "docs/use/service-registration.md", 1)
		p.follow("With a NATS client")
		p.followNext("With the kvorum command") // it registers in the background
		p.do("kvorum wait /services/api/a", "admin")
		p.followRest()
	})
	for _, guide := range []string{"leader-election", "run-once", "counters"} {
		t.Run(guide, func(t *testing.T) { open(t, "docs/use/"+guide+".md", 1).followRest() })
	}
}

func TestGuides(t *testing.T) {
	t.Parallel()
	for _, page := range []string{
		"concepts/revisions", "concepts/reads", "concepts/watches", "concepts/leases", "concepts/retries",
		"use/keys", "use/semaphores",
	} {
		t.Run(path.Base(page), func(t *testing.T) {
			develop(t, 1).open("docs/" + page + ".md").followRest()
		})
	}
	t.Run("locks", func(t *testing.T) { // its permissions need a secure cluster
		develop(t, 1).open("docs/concepts/locks.md").follow("A lock is a queue", "Fencing")
	})
}

func TestLiveConfiguration(t *testing.T) {
	p := develop(t, 1).open("docs/use/live-configuration.md")
	for p.blocks[0].heading != "5. Roll a change out" {
		p.followNext(p.blocks[0].heading)
	}
	p.masks = []mask{newMask(`revision \d+`, "revision N")} // each report takes a revision
	p.followRest()
}

// TestPromote also checks that a promotion can be undone after a compaction.
func TestPromote(t *testing.T) {
	p := develop(t, 1).open("docs/use/promote.md")
	p.follow("Copying and promoting a prefix", "Promote")
	p.do("kvorum compact 6", "admin")
	p.followRest()
}

func TestKeyValueAPI(t *testing.T) {
	l := newLab(t)
	l.programs = append(l.programs, harness.NATSCLI(t), harness.NATSServer(t))
	l.boot("admin")
	l.startDev(1)
	l.do(`(nats-server --jetstream --addr 127.0.0.1 --port 5222 --store_dir jetstream >/var/log/jetstream.log 2>&1 &)
		jetstream() { nats --server nats://127.0.0.1:5222 kv "$@"; }
		until jetstream add config; do sleep 0.2; done
		jetstream add flags; jetstream put config a 1; jetstream put config b 2; jetstream put flags dark on`, "admin")
	l.open("docs/use/nats-kv.md").followRest()
}

func TestYourNATS(t *testing.T) {
	l := newLab(t, nodes...)
	l.programs = append(l.programs, harness.NATSCLI(t), harness.NATSServer(t))
	l.boot("admin")
	l.installWithoutTLS("echo 'leaf-listen = 0.0.0.0:7422' >>/etc/kvorum/node.conf")
	l.do(strings.Join(l.indentedBlocks("Without TLS"), ""), "admin")
	p := l.open("docs/use/your-nats.md").replacing("hub-1", "127.0.0.1")
	p.follow("2. Create a user for the links", "3. Configure your servers")
	l.do(`sed 's/^  "APP": {/& users: [{user: app, password: PASSWORD}]/' kvorum.conf >hub.conf
		(nats-server -c hub.conf >/var/log/hub.log 2>&1 &)
		until nats --server nats://app:PASSWORD@127.0.0.1 req kv.get.app.mode '' | grep not_found; do sleep 0.2; done`, "admin")
	p.followRest()
}

func TestImportFromConsul(t *testing.T) {
	l := develop(t, 1)
	l.do(`consul() { echo '[{"key": "app/", "flags": 0, "value": ""}, {"key": "app/db", "flags": 0, "value": "MTAuMC4wLjY="}]'; }`, "admin")
	l.open("docs/reference/confd-and-consul.md").followRest()
}

func TestHistory(t *testing.T) {
	newLab(t, "admin").open("docs/use/history.md").followRest()
}

func TestLoadBalancer(t *testing.T) {
	needs(t, "haproxy", "curl", "python3")
	develop(t, 1).open("docs/use/load-balancer.md").followRest()
}
