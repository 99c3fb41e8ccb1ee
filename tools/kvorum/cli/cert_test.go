package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
)

// The commands in the order in which people type them, with what each prints, in which
// DIR is the folder.
func TestCert(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "my certs")
	for _, tt := range []struct {
		line           string
		code           int
		stdout, stderr string
	}{
		{"cert node n1 --dir DIR", 1, "", "there is no CA in DIR: create one with kvorum cert init"},
		{"cert init --dir DIR --days 365", 2, "", "--days does not apply to init"},
		{"cert init --dir DIR", 0, "kvorum cert node node-1 --host node-1,127.0.0.1,localhost --dir 'DIR'", ""},
		{"cert init --dir DIR", 1, "", "already exists: use --force to replace it"},
		{"cert init --dir DIR x", 2, "", "after init: usage"},
		{"cert node --dir DIR --name n1 --host n1,10.0.0.1", 0, "--cert-file 'DIR/n1.crt' --key-file 'DIR/n1.key' --ca-file 'DIR/ca.crt'", ""},
		{"cert gateway --dir DIR gw", 0, "connect to gw, localhost, 127.0.0.1, ::1", ""},
		{"cert gateway --dir DIR gw2 --host node.kvorum", 1, "", "cannot be a host"},
		{"cert user --dir DIR alice", 0, "for the user alice", ""},
		{"cert user --dir DIR alice", 1, "", "alice.crt already exists"},
		{"cert user --dir DIR alice --force --days 20", 0, "for the user alice", ""},
		{"cert user --dir DIR alice --host x", 2, "", "--host does not apply to user"},
		{"cert user --dir DIR alice --name bob", 2, "", "got 2 names"},
		{"cert user --dir DIR", 2, "", "got 0 names"},
		{"cert user --dir DIR bob --days 0", 2, "", "want 1 to"},
		{"cert renew --dir DIR", 0, "DIR/alice.crt\nare renewed", ""},
		{"cert renew --dir DIR", 0, "expires within 30 days", ""},
		{"cert renew --dir DIR --all", 0, "DIR/alice.crt\nDIR/gw.crt\nDIR/n1.crt\nare renewed", ""},
		{"cert renew --dir DIR x", 2, "", "after renew: usage"},
		{"cert show DIR/n1.crt", 0, "kind     node\n  subject  CN=n1\n  names    node.kvorum, n1, 10.0.0.1\n", ""},
		{"cert show DIR/none DIR/alice.key DIR/gw.crt", 1, "kind     gateway", "no such file or directory; DIR/alice.key contains no certificate"},
		{"cert show -o json DIR/alice.crt", 0, `"kind":"user","subject":"CN=alice"`, ""},
		{"cert show", 2, "", "got 0 arguments after show"},
		{"cert ensure --dir DIR/more node=n1 --host x,y secret=root", 0, "DIR/more/ca.crt\nDIR/more/n1.crt\nDIR/more/root.secret\n", ""},
		{"cert ensure --dir DIR/more node=n1 user=alice secret=root", 0, "DIR/more/alice.crt\n", ""},
		{"cert user --dir DIR/more bob --days 20", 0, "for the user bob", ""},
		{"cert ensure --dir DIR/more node=n1 secret=root", 0, "DIR/more/bob.crt\n", ""},
		{"cert ensure --dir DIR/more node=n1 secret=root", 0, "", ""},
		{"cert ensure --dir DIR/more user=bob root=x", 2, "", "root=x: want KIND=NAME"},
		{"cert show DIR/more/n1.crt", 0, "names    node.kvorum, x, y\n", ""},
		{"cert revoke --dir DIR", 2, "", "or --none"},
		{"cert revoke --dir DIR --none", 0, "DIR/crl.pem  the revocation list", ""}, // cert init has started it
		{"cert revoke --dir DIR/more --none", 0, "DIR/more/crl.pem  the revocation list", "started a new list"},
		{"cert revoke --dir DIR nobody", 1, "", `for the name "nobody"`},
		{"cert revoke --dir DIR alice", 0, "user alice, valid until", ""},
		{"cert renew --dir DIR --all", 0, "DIR/gw.crt\nDIR/n1.crt\nare renewed", "DIR/alice.crt is revoked"},
		{"cert usr bob", 2, "", "did you mean user?"},
	} {
		args := strings.Fields(tt.line)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "DIR", dir)
		}
		code, stdout, stderr := run(t, "", args...)
		want, wantErr := strings.ReplaceAll(tt.stdout, "DIR", dir), strings.ReplaceAll(tt.stderr, "DIR", dir)
		if code != tt.code || !contains(stdout, want) || !contains(stderr, wantErr) {
			t.Errorf("kvorum %s: exit code %d\nstdout %q, want %q\nstderr %q, want %q", tt.line, code, stdout, want, stderr, wantErr)
		}
	}
	n1 := certs.Files{Cert: dir + "/n1.crt", Key: dir + "/n1.key", CA: dir + "/ca.crt"}
	if warning, err := n1.Check(); warning != "" || err != nil {
		t.Error(warning, err)
	}
	if info, err := os.Stat(n1.Key); err != nil || info.Mode() != 0o600 {
		t.Error("the mode of a key:", info.Mode(), err)
	}
}
