package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The settings have the names of their flags. KeysFile stands for all key files of the issuers file.
const (
	CRLFile          = "crl-file"
	CAFile           = "ca-file"
	CertFile         = "cert-file"
	ClientCertAuth   = "client-cert-auth"
	AllowPlain       = "allow-plain"
	TLSMinVersion    = "tls-min-version"
	IssuersFile      = "issuers-file"
	KeysFile         = "keys-file"
	JWTKeyFile       = "jwt-key-file"
	AuthTokenTTL     = "auth-token-ttl"
	InboxPrefixes    = "inbox-prefixes"
	NatsKV           = "nats-kv"
	NatsKVDomain     = "nats-kv-domain"
	EtcdListen       = "etcd-listen"
	WebsocketListen  = "websocket-listen"
	LeafListen       = "leaf-listen"
	LeafRequireReply = "leaf-require-reply"
	MaxRequestBytes  = "max-request-bytes"
	MaxTxnOps        = "max-txn-ops"
	MaxSubscriptions = "max-subscriptions"
	QuotaBytes       = "quota-bytes"
)

// check returns how p falls short of the other programs, or nil. all includes p.
type check func(setting string, p *kvpb.Policy, all []*kvpb.Policy) *difference

// difference is the text of a Finding.
type difference struct{ summary, detail string }

// rules say how each setting is compared. Findings keep this order.
var rules = []struct {
	setting string
	check   check
}{
	{CRLFile, sameRevocations},
	{CAFile, sameCAs},
	{CertFile, strictest("true", ownKind, "TLS is off", "Set `--cert-file` and `--key-file`")},
	{ClientCertAuth, strictest("true", nodesAndOwnKind, "clients need no certificate", "Set `--client-cert-auth`")},
	{AllowPlain, strictest("", nodesAndOwnKind, "clients need no TLS", "Remove `--allow-plain`")},
	{TLSMinVersion, strictest("TLS1.3", nodesAndOwnKind, "clients may use TLS 1.2", "Set `--tls-min-version TLS1.3`")},
	{IssuersFile, sameFile("the issuers of tokens differ", "`--issuers-file`")},
	{KeysFile, sameFile("the keys of an issuer differ", "`keys-file` of each issuer")},
	{JWTKeyFile, sameFile("the JWT key differs", "`--jwt-key-file`")},
	{AuthTokenTTL, sameValue},
	{InboxPrefixes, sameValue},
	{NatsKV, strictest("true", ownKind, "the KeyValue API is off", "Set `--nats-kv`")},
	{NatsKVDomain, sameValue},
	{EtcdListen, neededAfterFailover},
	{WebsocketListen, neededAfterFailover},
	{LeafListen, neededAfterFailover},
	{LeafRequireReply, strictest("true", ownKind, "leaf links may write without a reply subject", "Set `--leaf-require-reply`")},
	{MaxRequestBytes, sameValue},
	{MaxTxnOps, sameValue},
	{MaxSubscriptions, sameValue},
	{QuotaBytes, sameValue},
}

// Flag registers --may-differ.
func Flag(fs *pflag.FlagSet, mayDiffer *[]string) {
	fs.StringSliceVar(mayDiffer, "may-differ", nil, "`settings` in which this program differs from the others on purpose, such as client-cert-auth; kvorum status does not compare them")
}

// CheckFlag fails if a value of --may-differ is not one of the compared settings.
func CheckFlag(mayDiffer []string) error {
	var known []string
	for _, r := range rules {
		known = append(known, r.setting)
	}
	for _, setting := range mayDiffer {
		if !slices.Contains(known, setting) {
			return fmt.Errorf("--may-differ %q: want some of %s", setting, strings.Join(known, ", "))
		}
	}
	return nil
}
