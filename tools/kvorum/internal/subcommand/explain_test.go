package subcommand

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
)

// Timing decides how a client learns that its certificate is missing.
func TestMissingClientCertificateIsExplained(t *testing.T) {
	for cause, explained := range map[string]bool{
		"remote error: tls: certificate required":                                              true,
		"nats: tls error: connection closed by remote after TLS handshake: write: broken pipe": true,
		"connection refused": false,
	} {
		err := explainLogin(api.Errorf(api.KindUnavailable, "cannot connect to tls://10.0.0.1:4222: %s", cause), "")
		if strings.Contains(err.Error(), "--cert-file") != explained || api.KindOf(err) != api.KindUnavailable {
			t.Errorf("%s: %v", cause, err)
		}
	}
}
