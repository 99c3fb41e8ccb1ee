package logins

import (
	"crypto/x509"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/libs/api"
)

// Credentials are what a client has proved when it connects. Nothing else that it says of
// itself counts.
type Credentials struct {
	User, Password string
	Token          string // of a login
	Nkey           string // the public key; the client has the private one
	Certificate    string // the common name of its certificate, if that is a user's
	Address        string // where it connects from
	// Proven is the principal that the client has proved with the cluster's secret: see api.SecretToken. It remains to
	// find out whether authentication is enabled, and what that principal may subscribe to.
	Proven string
}

// credentials are what a client proves with its CONNECT.
func (l *Logins) credentials(c server.ClientAuthentication) Credentials {
	opts := c.GetOpts()
	proof := Credentials{User: opts.Username, Password: opts.Password, Token: opts.Token, Address: c.RemoteAddress().String()}
	if opts.Nkey != "" && signed(opts.Nkey, opts.Sig, c.GetNonce()) {
		proof.Nkey = opts.Nkey
	}
	if state := c.GetTLSConnectionState(); state != nil && len(state.VerifiedChains) > 0 {
		proof.Certificate = userOf(state.VerifiedChains[0][0])
	}
	for _, principal := range []string{"system", "gateway"} {
		if l.cfg.Secrets.Accept(opts.Token, func(secret string) string { return api.SecretToken(principal, secret) }) {
			proof.Proven, proof.Token = principal, ""
		}
	}
	return proof
}

// signed reports whether the client has the private key of an nkey.
func signed(nkey, signature string, nonce []byte) bool {
	sig, err := base64.RawURLEncoding.DecodeString(signature)
	if err != nil { // nats-py and nats.js use the standard alphabet, which nats-server accepts too
		sig, err = base64.StdEncoding.DecodeString(signature)
	}
	if err != nil || len(nonce) == 0 {
		return false
	}
	key, err := nkeys.FromPublicKey(nkey)
	return err == nil && key.Verify(nonce, sig) == nil
}

// userOf is the common name of a user's certificate. Those of nodes and gateways have a DNS
// name in the domain that does not exist; what they are called is no user's name.
func userOf(c *x509.Certificate) string {
	if slices.ContainsFunc(c.DNSNames, func(name string) bool { return strings.HasSuffix(name, ".kvorum") }) {
		return ""
	}
	return c.Subject.CommonName
}
