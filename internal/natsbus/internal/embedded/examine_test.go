package embedded

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// What listens at an address may be anything. What is said of it is the same each time.
func TestStrangersAreExamined(t *testing.T) {
	for says, behave := range map[string]func(net.Conn){
		"does not respond":       func(net.Conn) {},
		"does not respond: EOF":  func(c net.Conn) { _ = c.Close() },
		"is not a Kvorum server": func(c net.Conn) { _, _ = c.Write([]byte("SSH-2.0-OpenSSH\r\n")) },
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			must.OK(t, err)
			t.Cleanup(func() { _ = l.Close() })
			go func() {
				for {
					c, err := l.Accept()
					if err != nil {
						return
					}
					t.Cleanup(func() { _ = c.Close() })
					behave(c)
				}
			}()
			got := Route{Address: l.Addr().String(), Cluster: "test"}.Examine(t.Context())
			if !strings.Contains(got, says) || strings.Contains(got, "->") || strings.Contains(got, "TLS") {
				t.Errorf("it says %q", got)
			}
			// TLS is blamed only for an answer that is not TLS.
			got = Route{Address: l.Addr().String(), Cluster: "test", TLS: &tls.Config{}}.Examine(t.Context())
			if answers := strings.Contains(says, "Kvorum"); strings.Contains(got, "does not use TLS") != answers || strings.Contains(got, "TLS") != answers {
				t.Errorf("with TLS, it says %q", got)
			}
		})
	}
}
