package policy

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// program is a policy with settings of the form NAME=VALUE. The first letter of its name gives its kind.
func program(name string, settings ...string) *kvpb.Policy {
	p := &kvpb.Policy{Kind: map[byte]string{'n': Node, 's': Node, 'g': Gateway, 'f': FanOut}[name[0]], Name: name, Standby: name[0] == 's'}
	for _, s := range settings {
		if setting, value, _ := strings.Cut(s, "="); setting == "may-differ" {
			p.MayDiffer = append(p.MayDiffer, value)
		} else {
			Set(p, setting, value)
		}
	}
	return p
}

// trusting is a policy with CAs of the form ID, or ID:NUMBER:ENTRIES with a letter for each entry.
func trusting(name string, cas ...string) *kvpb.Policy {
	p := program(name)
	var ids []string
	for _, text := range cas {
		parts := strings.Split(text, ":")
		ca := &kvpb.TrustedCA{Id: parts[0]}
		if len(parts) > 1 {
			ca.CrlNumber, ca.Revoked, ca.RevokedDigest = parts[1], uint64(len(parts[2])), Digest(parts[2])
		}
		ids, p.Cas = append(ids, ca.Id), append(p.Cas, ca)
	}
	Set(p, CAFile, Digest(ids...))
	return p
}

func TestCompare(t *testing.T) {
	want := func(want string, all ...*kvpb.Policy) {
		t.Helper()
		var got []string
		for _, f := range Compare(all) {
			got = append(got, f.Summary+" on "+f.Program)
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	const required, optional = "client-cert-auth=true", "client-cert-auth="
	want("clients need no certificate on n2; clients need no certificate on gateway g", program("n1", required), program("n2", optional), program("g", optional))
	want("", program("n1", required), program("n2", optional, "may-differ=client-cert-auth"), program("n3"))
	want("", program("n1", required, "may-differ=client-cert-auth"), program("n2", optional), program("g", required))
	want("TLS is off on gateway g2", program("g1", "cert-file=true"), program("g2", "cert-file="), program("n", "cert-file="))

	want("--max-txn-ops differs on n1", program("n1", "max-txn-ops=999"), program("n2", "max-txn-ops=128"), program("n3", "max-txn-ops=128"))
	want("the issuers of tokens differ on n1", program("n1", "issuers-file="), program("n2", "issuers-file=a"))
	joiner := program("n1", "issuers-file=b")
	joiner.StartedMillis = 1
	want("the issuers of tokens differ on n1", joiner, program("n2", "issuers-file=a"))

	want("", program("n1", "etcd-listen=true"), program("n2", "etcd-listen="), program("s", "etcd-listen="))
	want("--etcd-listen is missing on s", program("n1", "etcd-listen=true"), program("s", "etcd-listen="))

	want("", trusting("n", "a", "clients"), trusting("f", "a"), trusting("g", "own:1:x"))
	want("the trusted CAs differ on gateway g; the trusted CAs differ on fan-out f", trusting("n", "a"), trusting("f", "a", "old"), trusting("g", "a", "old"))
	want("the trusted CAs differ on gateway g1", trusting("n", "a"), trusting("g1", "b", "c"), trusting("g2", "b"), trusting("g3", "b"))

	want("", trusting("n1", "a:1:x"), trusting("n2", "a:2:x"))
	want("the revocation list is missing on n1", trusting("n1", "a"), trusting("g", "a:0:"))
	want("the revocation list is behind on n1; the revocation list is behind on n2", trusting("n1", "a:9:x"), trusting("n2", "a:9:x"), trusting("n3", "a:10:xy"))
	want("the revocation list differs on n2", trusting("n1", "a:2:x"), trusting("n2", "a:2:y"))
}

// Whatever a program has to report, the nodes must accept it.
func TestLimits(t *testing.T) {
	long := strings.Repeat("\x1b€\n\xff", 1000)
	p := New(Gateway, long, nil)
	for _, r := range rules {
		Set(p, r.setting, long)
		AddProblem(p, r.setting, long, long)
	}
	must.OK(t, Check(p))
	for _, bad := range []*kvpb.Policy{{}, {Name: "\x1b[2J"}, {Name: "g", MayDiffer: []string{strings.Repeat("x", policyBytesMax)}}} {
		if Check(bad) == nil {
			t.Errorf("accepted %.50v", bad)
		}
	}
	if CheckFlag([]string{NatsKV}) != nil || CheckFlag([]string{"listen"}) == nil {
		t.Error("--may-differ must accept exactly the settings that are compared")
	}
}

func FuzzCompare(f *testing.F) {
	f.Add(must.In(f).Get(proto.Marshal(trusting("g", "a:1:x", "b"))))
	f.Fuzz(func(t *testing.T, raw []byte) {
		p := new(kvpb.Policy)
		if proto.Unmarshal(raw, p) != nil || Check(p) != nil {
			return
		}
		p.Kind = Gateway
		for _, found := range append(Compare([]*kvpb.Policy{p}), Compare([]*kvpb.Policy{p, trusting("n", "a:2:xy")})...) {
			if text := found.Program + found.Summary + found.Detail; printable(text, len(text)) != text {
				t.Errorf("a finding has control characters: %q", text)
			}
		}
	})
}

func TestAdviceForAnEmptyValue(t *testing.T) {
	for setting, want := range map[string]string{NatsKVDomain: "Set `--nats-kv-domain=`", InboxPrefixes: "Remove `--inbox-prefixes`"} {
		found := Compare([]*kvpb.Policy{program("n1", setting+"="), program("n2", setting+"="), program("n3", setting+"=kvorum")})
		if len(found) != 1 || !strings.Contains(found[0].Detail, want) {
			t.Errorf("the findings are %+v, want %q", found, want)
		}
	}
}

func TestProgramMayDoWithoutARevocationList(t *testing.T) {
	for setting, want := range map[string]int{"may-differ=crl-file": 0, "may-differ=ca-file": 1} {
		p := program("g1", setting)
		SetTrust(p, certs.Trust{Kept: 1})
		must.Equal(t, len(p.GetProblems()), want)
	}
}
