package dev

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

const (
	certsFolder  = "certs"
	passwordFile = "root.password"
	rootUser     = "root"
)

func (l *layout) password() string { return filepath.Join(l.dir, passwordFile) }

// tls returns the TLS files of a process. All processes share one CA.
func (l *layout) tls(process string) certs.Files {
	dir := filepath.Join(l.dir, certsFolder)
	return certs.Files{Cert: filepath.Join(dir, process+".crt"), Key: filepath.Join(dir, process+".key"), CA: filepath.Join(dir, "ca.crt")}
}

// tlsFlags returns the flags that give a process its TLS files, or nil without --secure.
func (l *layout) tlsFlags(process string) []string {
	if !l.secure {
		return nil
	}
	f := l.tls(process)
	return []string{"--cert-file", f.Cert, "--key-file", f.Key, "--ca-file", f.CA}
}

// saveSecrets creates the CA and root's password unless they exist. It issues a new certificate for each process that is about to
// start. Those are the nodes whose index is at least fresh and, if fresh is 0, also the fan-outs and the gateway. So each start
// renews the certificates, with the machine's current addresses.
func (l *layout) saveSecrets(fresh int) error {
	if !l.secure {
		return nil
	}
	dir := filepath.Join(l.dir, certsFolder)
	ca, err := authority.Open(dir)
	if _, missing := os.Stat(l.tls("").CA); errors.Is(missing, fs.ErrNotExist) {
		ca, err = authority.Create(dir, false)
	}
	if err != nil {
		return err
	}
	issue := func(kind certs.Kind, name string) {
		if err == nil {
			_, err = ca.Issue(authority.Request{Kind: kind, Name: name, Hosts: l.hosts()}, true)
		}
	}
	for i := fresh; i < len(l.ports); i++ {
		issue(certs.Node, name(i))
	}
	for i := 0; i < l.fanouts && fresh == 0; i++ {
		issue(certs.Node, fanoutName(i))
	}
	if l.etcd != 0 && fresh == 0 {
		issue(certs.Gateway, gatewayName)
	}
	if err != nil {
		return err
	}
	return writeOnce(l.password(), rand.Text())
}

// hosts returns the names and addresses at which clients reach this machine.
func (l *layout) hosts() []string {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	if ip := net.ParseIP(l.host); ip != nil && !ip.IsUnspecified() {
		return append(hosts, l.host)
	}
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	addresses, _ := net.InterfaceAddrs() // after an error, the hosts above are enough for local clients
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok {
			hosts = append(hosts, n.IP.String())
		}
	}
	return hosts
}

// connect connects with the cluster secret, which grants full access whether or not authentication is enabled.
func (l *layout) connect(ctx context.Context, urls string) (*client.Client, error) {
	secret, err := svc.ReadSecret(l.secret())
	if err != nil {
		return nil, err
	}
	opts := []nats.Option{nats.Token(api.SecretToken("system", secret))}
	if l.secure {
		config, err := l.clientTLS()
		if err != nil {
			return nil, err
		}
		opts = append(opts, nats.Secure(config))
	}
	return client.Connect(ctx, urls, client.NATS(opts...))
}

func (l *layout) clientTLS() (*tls.Config, error) {
	source, err := certs.Files{CA: l.tls("").CA}.Load(slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return source.ClientConfig(), nil
}

// directClient ignores HTTP_PROXY: it only talks to this machine.
var directClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// web returns an HTTP client for the gateway's health check.
func (l *layout) web() (*http.Client, error) {
	if !l.secure {
		return directClient, nil
	}
	config, err := l.clientTLS()
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}, err
}

// enableUsers creates the user root unless it exists, grants it the role root, and then enables authentication. It does nothing
// without --secure, or if authentication is already enabled.
func (l *layout) enableUsers(ctx context.Context, stderr io.Writer) error {
	if !l.secure {
		return nil
	}
	c, err := l.connect(ctx, strings.Join(l.urls(), ","))
	if err != nil {
		return err
	}
	defer c.Close()
	if status, err := c.AuthStatus(ctx); err != nil || status.GetEnabled() {
		return err
	}
	password, err := input.ReadPasswordFile(l.password())
	if err != nil {
		return err
	}
	_, err = c.ChangeUsers(ctx, client.AddUser(&client.Login{Name: rootUser, Password: password}))
	if errors.Is(err, client.ErrUserExists) {
		fmt.Fprintf(stderr, "kvorum dev: the user %s exists and keeps its password, which may differ from the one in %s\n", rootUser, l.password())
	} else if err != nil {
		return err
	}
	_, err = c.ChangeUsers(ctx, client.GrantRole(rootUser, rootUser), client.EnableUsers())
	return err
}

// checkPassword finds out whether root can log in with the password file.
func (l *layout) checkPassword(ctx context.Context) error {
	if !l.secure {
		return nil
	}
	password, err := os.ReadFile(l.password())
	if err != nil {
		return err
	}
	config, err := l.clientTLS()
	if err != nil {
		return err
	}
	c, err := client.Connect(ctx, strings.Join(l.urls(), ","), client.NATS(nats.Secure(config), nats.UserInfo(rootUser, strings.TrimSpace(string(password)))))
	if err == nil {
		c.Close()
	}
	l.otherPassword = api.KindOf(err) == api.KindLoginFailed
	if l.otherPassword {
		return nil
	}
	return err
}

// examples returns example commands for a cluster with authentication and TLS, or "" without --secure.
func (l *layout) examples() string {
	if !l.secure {
		return ""
	}
	ca := shell.Join(l.tls("").CA)
	var b strings.Builder
	if l.otherPassword {
		fmt.Fprintf(&b, "Users keep the passwords that they had in the backup or were given since: set KVORUM_USER to NAME:PASSWORD.\n")
	} else {
		fmt.Fprintf(&b, "export KVORUM_USER=\"%s:$(cat %s)\"\n", rootUser, shell.Join(l.password()))
	}
	fmt.Fprintf(&b, "Clients need TLS and a login. With these variables, for example:\n  kvorum --ca-file %s get /a\n", ca)
	if l.etcd != 0 {
		fmt.Fprintf(&b, "  etcdctl --endpoints %s --cacert %s --user \"$KVORUM_USER\" get /a\n", l.etcdURL(l.etcd), ca)
	}
	return b.String()
}
