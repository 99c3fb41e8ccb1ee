package transport

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// refusesLogin reports whether a server has rejected the client's credentials.
func refusesLogin(err error) bool {
	return slices.ContainsFunc([]error{nats.ErrAuthorization, nats.ErrAuthExpired, nats.ErrAuthRevoked, nats.ErrAccountAuthExpired},
		func(refusal error) bool { return errors.Is(err, refusal) })
}

// untrusted reports whether a server has no certificate, or none that the client trusts.
func untrusted(err error) bool {
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate) || errors.Is(err, nats.ErrSecureConnWanted)
}

// lacksCertificate reports whether a server requires a client certificate and got none. crypto/tls
// exports no type for that alert.
func lacksCertificate(err error) bool {
	return strings.Contains(err.Error(), "tls: certificate required")
}

// deferredLogin returns the message of a node that cannot check logins at the moment, or "" if err is any other error.
func deferredLogin(err error) string {
	if _, cause, found := strings.Cut(err.Error(), usage.LoginDeferred); found {
		return usage.LoginDeferred + strings.TrimSuffix(cause, "'")
	}
	return ""
}

// errProtected returns the refusal of a node in protected mode, or nil if err is any other error.
func errProtected(err error) *api.Error {
	if _, advice, found := strings.Cut(err.Error(), usage.ProtectedMode); found {
		return api.Errorf(api.KindPermissionDenied, "%s%s", usage.ProtectedMode, strings.TrimSuffix(strings.TrimSuffix(advice, "'"), usage.ProtectedModeSuffix))
	}
	return nil
}

// connectAdvice says what to check after a connection has failed.
func connectAdvice(err error) string {
	switch cause := deferredLogin(err); {
	case strings.Contains(cause, "no leader"):
		return "try again, or log in with the cluster secret (kvorum --secret-file), which needs no leader"
	case cause != "":
		return "try again, and see the node's log if this persists"
	}
	return cmp.Or(tlsAdvice(err), "check the addresses and that a node is running there")
}

// tlsAdvice says what to check after a TLS failure. It returns "" for other errors.
func tlsAdvice(err error) string {
	text := err.Error()
	switch {
	case errors.Is(err, nats.ErrSecureConnWanted):
		return "the server does not offer TLS: check its settings and the address"
	case untrusted(err):
		return "check the CA certificate, and that the server's certificate is valid and lists this host"
	case lacksCertificate(err):
		return "the server requires a client certificate, also from a user with a password"
	case strings.Contains(text, "remote error: tls:") && strings.Contains(text, "certificate"):
		return "check that the client certificate is valid, and signed by a CA that the server trusts"
	case strings.Contains(text, "closed by remote after TLS handshake"):
		// In TLS 1.3, the client's first write can fail before it has read the server's alert.
		return "the server gave no reason: it may require a valid client certificate, also from a user with a password, or be stopping; see its log"
	}
	return ""
}

// errLogin is the error of a connection whose credentials were rejected.
func errLogin(s servers, options []nats.Option) error {
	var o nats.Options
	for _, set := range options {
		_ = set(&o) // nats.Connect has already applied these options without an error
	}
	certified := o.TLSConfig != nil && (len(o.TLSConfig.Certificates) > 0 || o.TLSConfig.GetClientCertificate != nil)
	if s.user || o.User != "" || o.Token != "" || o.Nkey != "" || o.UserJWT != nil || o.UserInfo != nil || o.TokenHandler != nil || certified || o.TLSCertCB != nil {
		return api.Errorf(api.KindLoginFailed, "authentication failed at %s: check the user name, and the password, token, key or certificate", s.shown)
	}
	return api.Errorf(api.KindUnauthenticated,
		"%s requires authentication: log in with nats://NAME:PASSWORD@HOST, or set credentials in the connection options", s.shown)
}

// ErrLoginEnded is the error of a call while the servers refuse the login of a client that was connected.
var ErrLoginEnded = api.Errorf(api.KindUnauthenticated,
	"the cluster no longer accepts this login: authentication was enabled, the token has expired, the user was deleted, or the password has changed: log in again")

// errConnectionLimit returns Connect's error if NATS has refused the connection because of the user's connection limit, and nil
// for any other cause.
func errConnectionLimit(cause error, at string) *api.Error {
	if !strings.Contains(cause.Error(), nats.MAX_ACCOUNT_CONNECTIONS_ERR) {
		return nil
	}
	e := api.Errorf(api.KindOverloaded, "cannot connect to %s: the user has reached its limit of connections: close some, or have it raised with `kvorum user limit`", at)
	e.RetryAfter = usage.Interval
	return e
}
