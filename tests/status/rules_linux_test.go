package status

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// A standby joins without any of the cluster's rules, and a gateway and a fan-out lack some.
func TestUnequalRules(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 1, Fanouts: 1, Gateways: 1, OwnUsers: true})
	first, joiner, gateway, fanout := c.Nodes[0], c.Nodes[1], c.Gateways[0], c.Fanouts[0]
	forged := &kvpb.GatewayRequest{Id: "a.etcd", Policy: &kvpb.Policy{Kind: "gateway", Name: "a"}}
	if err := c.EnableUsers().Call(waittest.Context(t), api.SubjectGateway, forged, new(kvpb.GatewayResponse)); api.KindOf(err) != api.KindPermissionDenied {
		t.Errorf("a user reports a policy: %v", err)
	}
	ca := must.In(t).Get(authority.Create(t.TempDir(), false))
	own := must.In(t).Get(ca.Issue(authority.Request{Kind: certs.Node, Name: "node", Hosts: []string{"127.0.0.1"}}, false))
	must.In(t).Get(ca.Issue(authority.Request{Kind: certs.User, Name: "thief"}, false))
	revoke := func(names ...string) []byte {
		path, _, err := ca.Revoke(names...)
		must.OK(t, err)
		return must.ReadFile(t, path)
	}
	older, current := revoke(), revoke("thief")
	crl, behind := must.TempFile(t, "crl.pem", current), must.TempFile(t, "crl.pem", older)
	tls := []string{"--cert-file", own.Cert, "--key-file", own.Key, "--ca-file", own.CA, "--secret-file", first.Flag("--secret-file")}
	ports := harness.FreePorts(t, 3)
	rules := []string{
		"--crl-file", crl, "--client-cert-auth", "--allow-plain=false", "--tls-min-version", "TLS1.3",
		"--issuers-file", must.TempFile(t, "issuers.yaml", issuertest.Start(t).Entry("ci")), "--jwt-key-file", own.Key, "--auth-token-ttl", "1h", "--inbox-prefixes", "_REPLY",
		"--nats-kv", "--max-request-bytes", "2000000", "--max-txn-ops", "200", "--max-subscriptions", "5000", "--quota-bytes", "2000000000",
	}
	first.Restart(slices.Concat(tls, rules, []string{"--etcd-listen", ports[0], "--websocket-listen", ports[1], "--leaf-listen", ports[2]})...)
	twoCAs := must.TempFile(t, "ca.crt", append(must.ReadFile(t, own.CA), must.ReadFile(t, must.In(t).Get(authority.Create(t.TempDir(), false)).Files().CA)...))
	joiner.Restart(append(tls, "--standby", "--allow-plain", "--ca-file", twoCAs)...)
	fanout.Restart(append(tls, "--crl-file", behind)...)
	gateway.Restart(append(tls, "--nats", c.URLs[0], "--nats-cert-file", own.Cert, "--nats-key-file", own.Key, "--nats-ca-file", own.CA)...)

	flags := slices.Concat(tls, []string{via(c)})
	findings := strings.Join([]string{
		`the revocation list is not set on gateway \S+`, `the revocation list lacks earlier revocations on fan-out \S+`,
		"the revocation list is missing on NODE", "the trusted CAs differ on NODE",
		"clients need no certificate on BOTH", "clients need no TLS on NODE", "clients may use TLS 1.2 on BOTH",
		"the issuers of tokens differ on NODE", "the JWT key differs on NODE", "--auth-token-ttl differs on NODE", "--inbox-prefixes differs on NODE",
		"the KeyValue API is off on NODE", "--etcd-listen is missing on NODE", "--websocket-listen is missing on NODE", "--leaf-listen is missing on NODE",
		"--max-request-bytes differs on BOTH", "--max-txn-ops differs on NODE", "--max-subscriptions differs on NODE", "--quota-bytes differs on NODE",
	}, "; ")
	findings = strings.NewReplacer("NODE", joiner.Name, "BOTH", joiner.Name+` and gateway \S+`+c.Etcd[0]).Replace(findings)
	if _, code := await(t, "Warning: "+strings.ReplaceAll(findings, " ", `\s`)+`\.\n`, flags...); code != 0 {
		t.Errorf("exit code %d", code)
	}
	harness.Run(t, "kvorum", append([]string{"status", "--check", "--node", joiner.Name}, flags...)...)
	if piped := harness.Run(t, "kvorum", append([]string{"status"}, flags...)...); !strings.HasPrefix(piped, "NODE") || strings.Contains(piped, "revocation") {
		t.Errorf("in a pipe:\n%s", piped)
	}
	joiner.AwaitLog("this node differs from the rest of the cluster: the revocation list is missing")

	must.WriteFile(t, behind, current)
	joiner.Restart(slices.Concat(tls, rules, []string{"--may-differ", "etcd-listen,websocket-listen,leaf-listen"})...)
	gateway.Restart("--crl-file", behind, "--may-differ", "client-cert-auth,tls-min-version,max-request-bytes")
	await(t, healthy, flags...)

	// A gateway that restarts with an older list gets the node's.
	gateway.Restart("--crl-file", must.TempFile(t, "crl.pem", older))
	await(t, `Warning: the revocation list lacks earlier revocations on gateway\s\S+\.\n`, flags...)
	gateway.Restart("--crl-file", behind)
	await(t, healthy, flags...)

	saved := filepath.Join(joiner.Flag("--data-dir"), "revocations.pem")
	must.OK(t, errors.Join(os.Remove(saved), os.MkdirAll(filepath.Join(saved, "obstacle"), 0o700)))
	must.WriteFile(t, crl, revoke())
	await(t, "Warning: the revocation list cannot be saved on "+joiner.Name+`\.\n`, flags...)
	joiner.Terminate()
	joiner.Start()
	joiner.AwaitLog("cannot read the saved revocation lists")
	must.Equal(t, joiner.Wait(), svc.ExitUsage)
	must.OK(t, os.RemoveAll(saved))
	joiner.Start()
	await(t, healthy, flags...)

	both := first.Name + " and " + joiner.Name + `\.\n`
	must.WriteFile(t, crl, "corrupt")
	await(t, "Warning: the revocation list cannot be reloaded on "+both, flags...)
	joiner.Terminate()
	must.WriteFile(t, crl, older)
	joiner.Start()
	await(t, "Warning: the revocation list lacks earlier revocations on "+both, flags...)

	// The finding's command rebuilds the list.
	dir := filepath.Dir(own.CA)
	must.WriteFile(t, filepath.Join(dir, "crl.pem"), older)
	harness.Run(t, "kvorum", "cert", "revoke", "--dir", dir, "--none", "--crl-file", saved)
	must.WriteFile(t, crl, must.ReadFile(t, filepath.Join(dir, "crl.pem")))
	await(t, healthy, flags...)

	joiner.Restart("--nats-kv-domain", "other")
	await(t, "Warning: --nats-kv-domain differs on ", flags...)

	// A node that has lost the setting is reported, unless that is intended.
	joiner.Without("--crl-file")
	joiner.Restart("--nats-kv-domain=kvorum")
	await(t, "Warning: the revocation list is not set on "+joiner.Name, flags...)
	joiner.Restart("--may-differ=crl-file")
	await(t, healthy, flags...)
	must.OK(t, os.Remove(saved))
	joiner.Restart()
	await(t, healthy, flags...)
}
