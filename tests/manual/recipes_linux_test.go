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

func TestLockPermissionsAndEncryptedDisk(t *testing.T) {
	l := installSecure(t)
	l.open("docs/concepts/locks.md").follow("Permissions")

	// A directory stands for the new ext4 volume: the page's commands for LUKS need a disk and a TPM.
	l.do(`install -d -m 755 /var/lib/volume; mkdir -m 700 /var/lib/volume/lost+found
		echo '/var/lib/volume /var/lib/kvorum none bind 0 0' >>/etc/fstab`, "node-3")
	l.open("docs/operate/encryption.md").followRest()
	l.do("test -s /var/lib/volume/LINEAGE", "node-3")
}
