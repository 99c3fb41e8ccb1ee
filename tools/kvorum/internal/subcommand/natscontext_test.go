package subcommand

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// home is the configuration directory of a test. It is also first on the PATH.
type home struct {
	t   *testing.T
	dir string
}

func newHome(t *testing.T) home {
	h := home{t, t.TempDir()}
	t.Setenv("XDG_CONFIG_HOME", h.dir)
	t.Setenv("PATH", h.dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	return h
}

func (h home) file(name, text string) string {
	path := filepath.Join(h.dir, name)
	must.OK(h.t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

// program creates a substitute for a program, which prints text if it gets exactly these arguments.
func (h home) program(name, args, text string) {
	h.file(name, fmt.Sprintf("#!/bin/sh\n[ \"$*\" = '%s' ] || { echo no such item >&2; exit 1; }\ncat '%s'\n", args, h.file(name+".out", text)))
}

// operatorServer starts a server that trusts an operator. userJWT returns the JWT of a user in that operator's account.
func operatorServer(t *testing.T, user string) (url string, userJWT func(bearer bool) string) {
	operator, account := must.In(t).Get(nkeys.CreateOperator()), must.In(t).Get(nkeys.CreateAccount())
	accountID, resolver := must.In(t).Get(account.PublicKey()), &server.MemAccResolver{}
	must.OK(t, resolver.Store(accountID, must.In(t).Get(jwt.NewAccountClaims(accountID).Encode(operator))))
	s := natstest.Start(t, &server.Options{TrustedKeys: []string{must.In(t).Get(operator.PublicKey())}, AccountResolver: resolver})
	return s.ClientURL(), func(bearer bool) string {
		claims := jwt.NewUserClaims(user)
		claims.BearerToken = bearer
		return must.In(t).Get(claims.Encode(account))
	}
}

// tlsServer starts a server that expects the TLS handshake first, and a certificate. Its own can serve as that, and as the CA.
func (h home) tlsServer() (url, cert, key string) {
	web := httptest.NewTLSServer(nil)
	web.Close()
	pair := web.TLS.Certificates[0]
	config := &tls.Config{Certificates: web.TLS.Certificates, ClientAuth: tls.RequireAnyClientCert}
	s := natstest.Start(h.t, &server.Options{TLSConfig: config, TLSHandshakeFirst: true, TLSTimeout: 60})
	cert = h.file("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})))
	key = h.file("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must.In(h.t).Get(x509.MarshalPKCS8PrivateKey(pair.PrivateKey))})))
	return s.ClientURL(), cert, key
}

func TestContextsOfTheNATSCommandLine(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the nats command line")
	}
	cli, h, user := harness.NATSCLI(t), newHome(t), must.In(t).Get(nkeys.CreateUser())
	id, seed := must.In(t).Get(user.PublicKey()), must.In(t).Get(user.Seed())
	operator, userJWT := operatorServer(t, id)
	accounts := natstest.Start(t, &server.Options{Users: []*server.User{{Username: "ann", Password: "secret"}}, Nkeys: []*server.NkeyUser{{Nkey: id}}}).ClientURL()
	tokens := natstest.Start(t, &server.Options{Authorization: "secret"}).ClientURL()
	secured, cert, key := h.tlsServer()
	creds := string(must.In(t).Get(jwt.FormatUserConfig(userJWT(false), seed)))
	credsFile, seedFile, jwtFile := h.file("creds", creds), h.file("seed", string(seed)+"\n"), h.file("jwt", userJWT(false)+"\n")
	h.program("op", "read op://vault/item/field", creds)
	h.program("nsc", "generate profile nsc://O/A/U", fmt.Sprintf(`{"user_creds": %q, "operator": {"service": [%q]}}`, credsFile, operator))
	t.Setenv("TEST_CREDS", creds)
	t.Setenv("TEST_SECRET", "secret")
	t.Setenv("TEST_VAULT", "vault")
	t.Setenv("TEST_SEED", string(seed))
	add := func(t *testing.T, name string, flags ...string) NATSContext {
		harness.Output(t, exec.CommandContext(t.Context(), cli, append([]string{"context", "add", name}, flags...)...))
		return must.In(t).Get(LoadNATSContext(t.Context(), name))
	}
	for name, flags := range map[string][]string{
		"password":          {accounts, "--user", "ann", "--password", "secret"},
		"password-variable": {accounts, "--user", "ann", "--password", "env://TEST_SECRET"},
		"token-as-user":     {tokens, "--user", "secret"},
		"nkey":              {accounts, "--nkey", seedFile},
		"nkey-embedded":     {accounts, "--nkey", seedFile, "--embed"},
		"creds":             {operator, "--creds", credsFile},
		"creds-expanded":    {operator, "--creds", "file://$XDG_CONFIG_HOME/creds"},
		"creds-variable":    {operator, "--creds", "env://TEST_CREDS"},
		"creds-embedded":    {operator, "--creds", credsFile, "--embed"},
		"creds-1password":   {operator, "--creds", "op://vault/item/field"},
		"creds-nsc":         {operator, "--creds", "nsc://O/A/U"},
		"jwt":               {operator, "--jwt", "file://" + jwtFile, "--seed", "env://TEST_SEED"},
		"jwt-embedded":      {operator, "--jwt", jwtFile, "--seed", seedFile, "--embed"},
		"bearer":            {operator, "--jwt", userJWT(true)},
		"tls":               {secured, "--tlscert", cert, "--tlskey", key, "--tlsca", cert, "--tlsfirst"},
	} {
		t.Run(name, func(t *testing.T) {
			c := add(t, name, append([]string{"--inbox-prefix", "_APP", "--server"}, flags...)...)
			nc := must.In(t).Get(nats.Connect(c.URLs, append(c.Options, nats.Timeout(waittest.Timeout))...))
			defer nc.Close()
			must.Equal(t, nc.Opts.InboxPrefix, "_APP")
		})
	}
	for name, text := range map[string]string{ // nats reads these fields, but has no working flags for them
		"nsc":        `{"nsc": "O/A/U"}`,
		"expanded":   fmt.Sprintf(`{"url": %q, "creds": "op://$TEST_VAULT/item/field"}`, operator),
		"token":      fmt.Sprintf(`{"url": %q, "token": "secret"}`, tokens),
		"token-file": fmt.Sprintf(`{"url": %q, "token": "file://%s"}`, tokens, h.file("token", "secret\n")),
	} {
		t.Run(name, func(t *testing.T) {
			c := must.In(t).Get(LoadNATSContext(t.Context(), h.file("edited.json", text)))
			must.In(t).Get(nats.Connect(c.URLs, append(c.Options, nats.Timeout(waittest.Timeout))...)).Close()
		})
	}
	t.Run("proxy", func(t *testing.T) {
		listener, version := must.In(t).Get(net.Listen("tcp", "127.0.0.1:0")), make(chan byte, 1)
		go func() {
			defer close(version)
			if conn, err := listener.Accept(); err == nil {
				first, _ := io.ReadAll(io.LimitReader(conn, 1))
				version <- append(first, 0)[0]
				conn.Close()
			}
		}()
		c := add(t, "proxy", "--server", tokens, "--socks-proxy", "socks5://"+listener.Addr().String())
		_, err := nats.Connect(c.URLs, c.Options...)
		listener.Close()
		if got := <-version; got != 5 || err == nil {
			t.Errorf("the proxy was asked in version %d of SOCKS, and connecting gave %v", got, err)
		}
	})
}

func TestUnusableContexts(t *testing.T) {
	h := newHome(t)
	h.program("op", "read op://vault/item/field", "")
	for text, want := range map[string]string{
		`{`:                                         "unexpected end",
		`{"creds": "/missing/creds"}`:               "/missing/creds",
		`{"creds": "env://TEST_NOT_SET"}`:           `creds: the variable "TEST_NOT_SET" is not set`,
		`{"creds": "op://vault/other"}`:             "no such item",
		`{"nkey": "data:;base64,AAAA"}`:             "nkey: ",
		`{"token": "data:text"}`:                    "token: embedded data must begin",
		`{"socks_proxy": "gopher://a:b@c"}`:         "unknown scheme",
		`{"socks_proxy": "socks5://a:%b@c"}`:        "socks_proxy is not a URL",
		`{"cert": "c", "key": "data:;base64,AAAA"}`: "key: want the path of a file",
		`{"windows_cert_store": "user"}`:            "set cert and key",
	} {
		if _, err := LoadNATSContext(t.Context(), h.file("context.json", text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, without %q", text, err, want)
		}
	}
	for name, want := range map[string]string{"missing": "nats context ls", "../../context": "a name or an absolute path"} {
		if _, err := LoadNATSContext(t.Context(), name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, without %q", name, err, want)
		}
	}
}
