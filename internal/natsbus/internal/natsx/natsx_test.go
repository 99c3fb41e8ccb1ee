package natsx

import (
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// TestServerVersion fails after an upgrade of nats-server. See the package comment for what to check.
func TestServerVersion(t *testing.T) {
	if server.VERSION != testedVersion {
		t.Fatalf("the build uses nats-server %s, but its internals were reviewed for %s: follow the package comment", server.VERSION, testedVersion)
	}
}

func TestTLSSocketCanBeReplaced(t *testing.T) {
	if !canReplaceTLSSocket() {
		t.Errorf("the tls.Conn of %s has changed: adapt tlsSocketField", runtime.Version())
	}
}

func TestVerify(t *testing.T) {
	expect := func(fields []privateField, want string) {
		t.Helper()
		err := verify("9.9.9", fields, readFields).err
		if err == nil || !strings.Contains(err.Error(), "nats-server 9.9.9, but Kvorum was tested with "+testedVersion) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want an error with both versions and %q", err, want)
		}
	}
	if v := verify("9.9.9", privateFields, readFields); v.err != nil || v.warnings != nil || v.noReads {
		t.Fatalf("%+v", v)
	}
	if v := verify("9.9.9", privateFields, []privateField{fieldOf[[]byte]("routes.renamed")}); v.err != nil || len(v.warnings) != 1 || !v.noReads {
		t.Errorf("without a field that only a bound needs: %+v", v)
	}
	expect([]privateField{fieldOf[int32]("routes.renamed")}, "Server.routes.renamed")
	expect([]privateField{fieldOf[int64]("routes.mpay")}, "Server.routes.mpay of type int64")

	reworded := func(pattern **regexp.Regexp, check func()) {
		known := *pattern
		defer func() { *pattern = known }()
		*pattern = regexp.MustCompile("^another wording$")
		check()
	}
	reworded(&violation, func() { expect(privateFields, "refused subscription") })
	reworded(&routeRegistered, func() { expect(privateFields, "route's cluster is checked") })
	reworded(&leafConnected, func() { expect(privateFields, "leaf node's login is checked") })
}
