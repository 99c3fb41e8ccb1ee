package manual

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// roles hides which voter is the leader.
var roles = newMask(`^(node-\d) (leader|voter) `, "$1 VOTER ")

// TestRunbooks causes each symptom that it can, and follows the runbook. For slow disks, slow links
// and failing requests, it checks only that the commands work on a healthy cluster.
func TestRunbooks(t *testing.T) {
	needs(t, "curl")
	l := newLab(t, "admin", "node-1", "node-2", "node-3")
	install := l.open(installGuide)
	install.follow(prepareNodes...)
	l.do("echo 'slow-request = 1ns' >>/etc/kvorum/node.conf", "node-1")
	install.followRest()

	masks := []mask{roles,
		newMask(`^(kvorum_\S+_(total|sum|count|bucket|seconds)(\{.*\})?) \S+$`, "$1 NUMBER"),
		newMask(`^(node-\d)( DURATION| -){4}$`, "$1 TIMES"),
		newMask(`^\d\d:\d\d:\d\d (3 members), leader .*`, "$1"),
		newMask(` id=\S+ (.*?)( notLogged=\d+)?$`, " $1"),
		newMask(`(as of revision|^) ?\d+ (put /probe|\(TIME)`, "REVISION $2"),
		newMask(`Kvorum CA \w+|in \d+ days`, ""),
		newMask(`verified: \d+ keys`, "verified")}
	p := l.open("docs/operate/troubleshooting.md", masks...)
	slowWrites := l.open("docs/operate/slow-writes.md", masks...)
	l.open("docs/operate/status.md").followRest()

	const stop = "systemctl stop kvorum-node"
	l.do(stop, "node-2")
	p.follow("A member is down")
	l.do(stop, "node-3")
	p.follow("One more failure stops the cluster")
	l.do(stop, "node-2", "node-3")
	p.follow("A node does not serve", "No leader")

	l.do("kvorum quota set /team-a/ --keys 2; kvorum put /team-a/x 1; kvorum put /team-a/y 2; kvorum put /old/key 1", "admin")
	p.follow("A prefix is at its quota")

	l.do("mount -n -o remount,size=400m /var/lib", "node-2")
	p.followNext("No space")
	p.followNext("No space")
	p.followNext("No space")
	l.do("mount -n -o remount,size=50% /var/lib", "node-2")
	p.follow("No space")

	l.do("systemctl stop kvorum-watch", "node-1", "node-2")
	p.follow("Watchers wait")

	explainPause(slowWrites)

	// Only the leader answers puts, and it does not log every slow request.
	waittest.Until(t, "a slow put in the log", func() bool {
		l.do("kvorum move-leader node-1; kvorum put /probe again", "admin")
		_, code := l.shell("node-1", "").run("the test's script", "grep 'slow request.*operation=put outcome=ok' /var/log/kvorum-node.log")
		return code == "0"
	})
	p.follow("Requests fail")
	slowWrites.followRest()

	l.do("kvorum cert node node-1 --host node-1,10.0.0.1,localhost,127.0.0.1 --days 10 --force; scp certs/node-1.* node-1:", "admin")
	l.do("cat node-1.key >/etc/kvorum/node.key; cat node-1.crt >/etc/kvorum/node.crt", "node-1")
	const expiry = `curl -s 10.0.0.1:9100/metrics | awk -v soon=$(date -d '14 days' +%s) '/^kvorum_certificate_expiry/ { exit $2 < soon }'`
	l.do("while "+expiry+"; do sleep 0.2; done", "admin")
	p.follow("A certificate expires")
	l.do("until "+expiry+"; do sleep 0.2; done", "admin")

	p.followRest()
}

// explainPause pauses two nodes until the third has no leader. The first command of the runbook for
// slow writes must then print the lines that the runbook explains.
func explainPause(p *page) {
	p.t.Helper()
	const log, printed = "/var/log/kvorum-node.log", "/var/log/scripts.log"
	p.do("kvorum move-leader node-1", "admin")
	p.do("truncate -s 0 "+log+" "+printed, "node-1")
	p.do("kill -STOP $(</run/kvorum-node.pid)", "node-2", "node-3")
	lines := []string{"peer=node-2 reachable=false", "no leader is known"}
	for _, line := range lines {
		p.do("until grep -q '"+line+"' "+log+"; do sleep 0.1; done", "node-1")
	}
	p.followNext("Writes are slow")
	for _, line := range lines {
		p.do("grep -q '"+line+"' "+printed, "node-1")
	}
	p.do("kill -CONT $(</run/kvorum-node.pid)", "node-2", "node-3")
	for _, name := range nodes {
		p.do("until kvorum status --check --node "+name+"; do sleep 0.2; done", "admin")
	}
}

func TestReplacingAMachine(t *testing.T) {
	l, _ := installWithRules(t, "node-4")
	l.lose("node-3")
	membership := l.open(membershipGuide, roles)
	membership.follow("1. Copy the settings", "2. Join the cluster", "3. Clean up")
	l.wantRules("node-4")

	// The services start with the settings that the page has left.
	l.do("systemctl restart kvorum-node", "node-4")
	l.do("grep 10.0.0.4:6222 /etc/kvorum/watch.conf; systemctl restart kvorum-watch", "node-1", "node-2")
	l.do("until kvorum status --check --node node-4; do sleep 0.2; done; kvorum watch /after --from $(kvorum put /after yes) --limit 1", "admin")

	// A node with those settings finds the cluster after it has lost its disk.
	membership.follow("After several replacements")
	l.do("systemctl stop kvorum-node; find /var/lib/kvorum -mindepth 1 -delete; systemctl start kvorum-node", "node-2")
	l.do("until kvorum status --check --node node-2; do sleep 0.2; done", "admin")
}
