package natsbus

import (
	"io"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMalformedConnectIsNotQuoted(t *testing.T) {
	var log testkit.LogBuffer
	cfg := users("7").config("a")
	cfg.Logger = log.Logger()
	b := startClient(t, cfg)
	for message, input := range map[string]string{
		"parser ERROR":         `CONECT {"pass":"s3cret"}`,
		"maximum control line": `CONNECT {"pass":"s3cret","name":"` + strings.Repeat("x", connectLineBytesMax) + `"}`,
	} {
		c, err := net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://"))
		must.OK(t, err)
		t.Cleanup(func() { c.Close() })
		_, _ = io.WriteString(c, input+"\r\n") // the server may close the connection first
		mustEventually(t, message, func() bool { return log.Contains(message) })
	}
	if log.Contains("s3cret") {
		t.Error("the log contains the password")
	}
}

func TestTokenOfALeafNodeIsNotLogged(t *testing.T) {
	var log testkit.LogBuffer
	d := users("7")
	cfg := d.config("a")
	cfg.Logger, cfg.Doors.Leaf = log.Logger(), harness.FreePorts(t, 1)[0]
	startClient(t, cfg)
	hub := &url.URL{Host: cfg.Doors.Leaf, User: url.User("s3cret")}
	natstest.Start(t, &server.Options{LeafNode: server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{hub}}}}})
	mustEventually(t, "the link is refused", func() bool { return log.Contains("authentication error") })
	if log.Contains("s3cret") {
		t.Error("the log contains the token")
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.asked[0]; c.User != "" || c.Token != "s3cret" { // the audit log has the user
		t.Errorf("the credentials are %+v", c)
	}
}
