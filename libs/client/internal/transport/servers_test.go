package transport

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
)

func TestParseServers(t *testing.T) {
	for urls, want := range map[string]servers{
		"nats://a:1,b:2":                 {"nats://a:1,b:2", "nats://a:1,b:2", false},
		"a:1, nats://al:p%2Fw@b:2,x@c:3": {"nats://al:p%2Fw@a:1,nats://al:p%2Fw@b:2,nats://x@c:3", "(redacted),(redacted),nats://c:3", true},
	} {
		if got, err := parseServers(urls); got != want || err != nil {
			t.Errorf("%s: %+v, %v", urls, got, err)
		}
	}
	for _, urls := range []string{"nats://al:secret/w@b:2", "a:1,nats://al:se%cret@b:2"} {
		if _, err := parseServers(urls); api.KindOf(err) != api.KindBadRequest || strings.Contains(err.Error(), "cret") {
			t.Errorf("%s: %v", urls, err)
		}
	}
}

func TestShownServers(t *testing.T) {
	for urls, want := range map[string]string{
		"u:p@a:1,b:2":                 "nats://a:1,nats://b:2",
		"tls://u:p@a:1,tls://u:p@b:2": "tls://a:1,tls://b:2",
		"ws://a:1/nats?token=secret":  "ws://a:1",
	} {
		if got, err := parseServers(urls); got.shown != want || err != nil {
			t.Errorf("%s: %q, %v, want %q", urls, got.shown, err, want)
		}
	}
}

// Only an error without a known TLS cause points to the addresses.
func TestConnectAdvice(t *testing.T) {
	for cause, want := range map[error]string{
		errRefused: "check the addresses",
		&tls.CertificateVerificationError{Err: errors.New("unknown authority")}:                     "check the CA certificate",
		errors.New("remote error: tls: certificate required"):                                       "requires a client certificate",
		errors.New("remote error: tls: expired certificate"):                                        "client certificate is valid",
		errors.New("nats: tls error: connection closed by remote after TLS handshake: broken pipe"): "may require a valid client certificate",
	} {
		if got := connectAdvice(cause); !strings.Contains(got, want) {
			t.Errorf("%v: %q, want %q", cause, got, want)
		}
	}
}
