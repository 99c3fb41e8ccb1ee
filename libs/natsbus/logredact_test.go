package natsbus

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestMalformedConnectIsNotQuoted(t *testing.T) {
	var log logBuffer
	cfg := users("7").config("a")
	cfg.Logger = log.logger()
	b := startClient(t, cfg)
	for message, input := range map[string]string{
		"parser ERROR":         `CONECT {"pass":"s3cret"}`,
		"maximum control line": `CONNECT {"pass":"s3cret","name":"` + strings.Repeat("x", connectLineBytesMax) + `"}`,
	} {
		c, err := net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://"))
		must.OK(t, err)
		t.Cleanup(func() { c.Close() })
		_, _ = io.WriteString(c, input+"\r\n") // the server may close the connection first
		mustEventually(t, message, func() bool { return log.contains(message) })
	}
	if log.contains("s3cret") {
		t.Error("the log contains the password")
	}
}
