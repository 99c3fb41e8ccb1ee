package manual

import (
	"fmt"
	"testing"
)

// move gives a machine another address. The old one stops answering.
func (l *lab) move(name, address string) {
	l.t.Helper()
	l.ip(l.machines[name].pid, "address flush dev eth0\naddress add "+address+"/8 dev eth0")
}

func TestNewAddresses(t *testing.T) {
	const guide = "docs/operate/addresses.md"
	l := installSecure(t)
	// node-3 becomes a node that has joined, and node-2 an initial member with join in place of peers.
	l.do("kvorum member remove node-3", "admin")
	l.do("systemctl stop kvorum-node; find /var/lib/kvorum -mindepth 1 -delete", "node-3")
	l.do(`sed -i "s|^peers.*|join = tls://10.0.0.1:4222\nadvertise = $(hostname -i)|" /etc/kvorum/node.conf`, "node-2", "node-3")
	l.do("systemctl start kvorum-node", "node-3")
	l.do("until kvorum member list | grep '^node-3 *voter'; do sleep 0.2; done", "admin")

	// The page moves node-3. Its reader repeats that for the others.
	for _, i := range []string{"3", "2", "1"} {
		const all = "# On node-1, node-2 and node-3:"
		p := l.open(guide, roles).replacing(all, all, "node-3", "node-"+i, ".0.3", ".0."+i, `.0\.3`, `.0\.`+i, ".1.3", ".1."+i)
		p.follow("1. Issue a certificate, and stop the node")
		l.move("node-"+i, "10.0.1."+i)
		p.follow("2. Change the settings, and start the node", "3. Check")
	}
	l.do("kvorum watch /db/ --from 1 --limit 1", "admin")

	p := l.open(guide, roles)
	p.follow("1. Issue certificates, and stop the nodes")
	for i, name := range nodes {
		l.move(name, fmt.Sprint("10.0.2.", i+1))
	}
	p.follow("2. Change the settings, and start the nodes", "3. Check the cluster")
	l.do("if grep 'its machine does not have' /var/log/kvorum-node.log; then false; fi", nodes...)

	l.move("node-1", "10.0.3.1")
	l.do("systemctl restart kvorum-node; until grep 'its machine does not have.*--peers' /var/log/kvorum-node.log; do sleep 0.2; done", "node-1")
}

const standbyGuide = "docs/operate/standby.md"

// awaitStandby waits until far-1 has caught up.
func (l *lab) awaitStandby() {
	l.t.Helper()
	l.do("until kvorum status --check --node far-1; do sleep 0.2; done", "admin")
}

// addStandby follows the standby guide until far-1 has joined and caught up.
func addStandby(p *page) {
	p.t.Helper()
	p.follow("Add a standby")
	p.awaitStandby()
}

func TestLosingTheFirstSite(t *testing.T) {
	l, issuer := installWithRules(t, "far-1")
	p := l.open(standbyGuide, roles, newMask(`^(far-1 standby true) \d+ `, "$1 TERM "))
	addStandby(p)
	p.follow("The standby is lost or behind")
	l.awaitStandby()

	setLinks := func(state string) {
		for _, name := range nodes {
			l.ip(l.machines[name].pid, "link set eth0 "+state)
		}
	}
	setLinks("down")
	issuer.Down.Store(true)
	// After a restart without a leader, it accepts no user's login.
	l.do("truncate -s 0 /var/log/kvorum-node.log; systemctl restart kvorum-node; until grep partitioned /var/log/kvorum-node.log; do sleep 0.2; done", "far-1")
	p.follow("2. Save and verify the standby's data", "3. Restore it as a new cluster", "4. Move the clients")
	l.wantRules("far-1")
	l.do("grep ^crl-file /etc/kvorum/watch.conf", "far-1")

	// The old site returns against the guide's advice. Its routes are refused, so it answers no client of the new one.
	setLinks("up")
	l.do(`until grep 'cluster name .*does not match.*restored-' /var/log/kvorum-node.log; do sleep 0.2; done`, "far-1")
	l.do("kvorum get /recovered", "admin")
}

func TestMovingToTheOtherSite(t *testing.T) {
	l := installSecure(t)
	l.boot("far-1")
	p := l.open(standbyGuide, roles)
	addStandby(p)
	p.follow("Move to the other site")
	l.do("until kvorum member list | grep '^far-1 *voter.*10.1.0.1:4222'; do sleep 0.2; done", "admin")
}
