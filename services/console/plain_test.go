package console

import (
	"strings"
	"testing"
)

func TestNoPlainHTTPForNodesWithTLS(t *testing.T) {
	const exposed, tlsNodes = "0.0.0.0:4280", "tls://a:4222"
	for name, c := range map[string]struct {
		cfg     Config
		refused bool
	}{
		"beyond loopback":       {Config{Listen: exposed, NATS: tlsNodes}, true},
		"on loopback":           {Config{Listen: "127.0.0.1:4280", NATS: tlsNodes}, false},
		"published on loopback": {Config{Listen: exposed, NATS: tlsNodes, Published: true}, false},
		"behind a proxy":        {Config{Listen: exposed, NATS: tlsNodes, allowPlain: true}, false},
		"nodes without TLS":     {Config{Listen: exposed, NATS: "nats://a:4222"}, false},
	} {
		if err := c.cfg.checkTLS(); (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "--allow-plain") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
