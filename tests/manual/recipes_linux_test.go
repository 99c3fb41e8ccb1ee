package manual

import "testing"

func TestCurl(t *testing.T) {
	needs(t, "curl", "jq")
	l := develop(t, 1)
	p := l.open("docs/use/http.md")
	p.follow("HTTP and curl", "Put, get and delete", "Compare and swap", "Watch")

	l.boot("admin")
	l.do(`(kvorum dev --nodes 1 --secure >/var/log/dev.log 2>&1 &)
		until grep -qsx ready /var/log/dev.log; do sleep 0.1; done`, "admin")
	l.open("docs/use/http.md").follow("HTTP and curl")
	p.followRest()
}

func TestLockPermissions(t *testing.T) {
	installSecure(t).open("docs/concepts/locks.md").follow("Permissions")
}
