package natsx

import (
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// TestServerVersion fails after an upgrade of nats-server. See the package comment for what to check.
func TestServerVersion(t *testing.T) {
	if server.VERSION != TestedVersion {
		t.Fatalf("the build uses nats-server %s, but its internals were reviewed for %s: follow the package comment", server.VERSION, TestedVersion)
	}
}

func TestVerify(t *testing.T) {
	expect := func(fields []privateField, want string) {
		t.Helper()
		err := verify("9.9.9", fields)
		if err == nil || !strings.Contains(err.Error(), "nats-server 9.9.9, but Kvorum was tested with "+TestedVersion) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want an error with both versions and %q", err, want)
		}
	}
	if err := verify("9.9.9", privateFields); err != nil {
		t.Fatal(err)
	}
	expect([]privateField{fieldOf[int32]("routes.renamed")}, "Server.routes.renamed")
	expect([]privateField{fieldOf[int64]("routes.mpay")}, "Server.routes.mpay of type int64")

	for want, pattern := range map[string]**regexp.Regexp{"cluster name is checked": &leafConnected, "refused subscription": &violation} {
		known := *pattern
		*pattern = regexp.MustCompile("^another wording$")
		expect(privateFields, want)
		*pattern = known
	}
}
