package logins

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"net"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/api"
)

// Credentials are what a client has presented or proved when it connects. Nothing else in its CONNECT affects its identity.
type Credentials struct {
	User, Password string
	Token          string // a token that an earlier login request returned
	Nkey           string // the public key, if the client has signed the nonce with the private key
	Certificate    string // the common name of the client's certificate, if that is a user's certificate
	Address        string // the address that the client connects from
	// Proven is the built-in principal ("system" or "gateway") whose identity the client has proved with a token derived from the
	// cluster's secret: see api.SecretToken. Login must still check whether authentication is enabled, and what that principal
	// may subscribe to.
	Proven string
}

// CredentialsOf returns what the client or leaf node with a connection id has presented, and whether it is still connected.
func (l *Logins) CredentialsOf(id uint64) (proof Credentials, open bool) {
	c := cmp.Or(l.srv.GetClient(id), l.srv.GetLeafNode(id))
	if c == nil {
		return proof, false
	}
	from := c.RemoteAddress()
	if from == nil {
		return proof, false
	}
	return l.credentials(c, from), true
}

// credentials extracts the credentials from a client's CONNECT and TLS handshake.
func (l *Logins) credentials(c server.ClientAuthentication, from net.Addr) Credentials {
	opts := natsx.Options(c)
	proof := Credentials{User: opts.Username, Password: opts.Password, Token: opts.Token, Address: from.String()}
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
	if err != nil { // nats-py and nats.js use standard base64, which nats-server accepts too
		sig, err = base64.StdEncoding.DecodeString(signature)
	}
	if err != nil || len(nonce) == 0 {
		return false
	}
	key, err := nkeys.FromPublicKey(nkey)
	return err == nil && key.Verify(nonce, sig) == nil
}

// userOf returns the common name of a user's certificate. It returns "" for the certificate of a node or gateway, which has a DNS
// name in the reserved domain .kvorum.
func userOf(c *x509.Certificate) string {
	if slices.ContainsFunc(c.DNSNames, func(name string) bool { return strings.HasSuffix(name, ".kvorum") }) {
		return ""
	}
	return c.Subject.CommonName
}
