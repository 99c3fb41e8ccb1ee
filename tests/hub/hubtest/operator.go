package hubtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const systemAccount = "SYS"

// operator issues the JWTs of a hub in operator mode, in the place of nsc.
type operator struct {
	t        testing.TB
	dir      string
	accounts map[string]*jwt.AccountClaims // by name
	keys     map[string]nkeys.KeyPair      // by name of account
	tokens   map[string]string             // activations, by file name
}

func newOperator(t testing.TB, dir string, accounts []string) *operator {
	o := &operator{t: t, dir: dir, accounts: map[string]*jwt.AccountClaims{}, keys: map[string]nkeys.KeyPair{}, tokens: map[string]string{}}
	for _, name := range append(accounts, systemAccount) {
		key, public := o.newKey(nkeys.PrefixByteAccount)
		claims := jwt.NewAccountClaims(public)
		claims.Name = name
		if name != systemAccount {
			claims.Limits.JetStreamLimits = jwt.JetStreamLimits{MemoryStorage: -1, DiskStorage: -1, Streams: -1, Consumer: -1}
		}
		o.accounts[name], o.keys[name] = claims, key

		user, public := o.newKey(nkeys.PrefixByteUser)
		seed, err := user.Seed()
		must.OK(t, err)
		creds, err := jwt.FormatUserConfig(o.sign(jwt.NewUserClaims(public), key), seed)
		must.OK(t, err)
		must.OK(t, os.WriteFile(o.credsPath(name), creds, 0o600))
	}
	return o
}

func (o *operator) credsPath(account string) string { return filepath.Join(o.dir, account+".creds") }

func (o *operator) newKey(kind nkeys.PrefixByte) (key nkeys.KeyPair, public string) {
	key, err := nkeys.CreatePair(kind)
	must.OK(o.t, err)
	public, err = key.PublicKey()
	must.OK(o.t, err)
	return key, public
}

func (o *operator) sign(claims jwt.Claims, key nkeys.KeyPair) string {
	token, err := claims.Encode(key)
	must.OK(o.t, err)
	return token
}

// runCommands carries out the nsc commands in the comments of a configuration.
func (o *operator) runCommands(text string) {
	for line := range strings.Lines(text) {
		words := strings.Fields(strings.ReplaceAll(line, "'", ""))
		if len(words) < 4 || words[1] != "nsc" {
			continue
		}
		flags := map[string]string{}
		for i, word := range words {
			if strings.HasPrefix(word, "--") {
				flags[word] = "true"
			} else if i > 0 {
				flags[words[i-1]] = word
			}
		}
		o.run(words[2]+" "+words[3], flags)
	}
}

func (o *operator) run(command string, flags map[string]string) {
	account, subject := o.accounts[flags["--account"]], jwt.Subject(flags["--subject"])
	switch command {
	case "add export":
		export := &jwt.Export{Name: flags["--name"], Subject: subject, Type: jwt.Stream, TokenReq: flags["--private"] != ""}
		if flags["--service"] != "" {
			export.Type, export.ResponseType = jwt.Service, jwt.ResponseType(flags["--response-type"])
		}
		account.Exports.Add(export)
	case "generate activation":
		activation := jwt.NewActivationClaims(o.accounts[flags["--target-account"]].Subject)
		for _, export := range account.Exports {
			if export.Subject == subject {
				activation.ImportSubject, activation.ImportType = subject, export.Type
			}
		}
		o.tokens[flags["--output-file"]] = o.sign(activation, o.keys[account.Name])
	case "add import":
		token := o.tokens[flags["--token"]]
		activation, err := jwt.DecodeActivationClaims(token)
		must.OK(o.t, err)
		account.Imports.Add(&jwt.Import{
			Name: flags["--name"], Account: activation.Issuer, Subject: activation.ImportSubject, Type: activation.ImportType,
			Token: token, LocalSubject: jwt.RenamingSubject(flags["--local-subject"]),
		})
	case "edit account":
		if flags["--js-disable"] != "" {
			o.accounts[flags["--name"]].Limits.JetStreamLimits = jwt.JetStreamLimits{}
		}
	case "add mapping":
		account.AddMapping(jwt.Subject(flags["--from"]), jwt.WeightedMapping{Subject: jwt.Subject(flags["--to"])})
	default:
		o.t.Fatalf("unknown command: nsc %s", command)
	}
}

// config returns the operator and its accounts as a server's configuration.
func (o *operator) config() map[string]any {
	key, public := o.newKey(nkeys.PrefixByteOperator)
	preload := map[string]any{}
	for _, claims := range o.accounts {
		preload[claims.Subject] = o.sign(claims, key)
	}
	return map[string]any{
		"operator": o.sign(jwt.NewOperatorClaims(public), key), "system_account": o.accounts[systemAccount].Subject,
		"resolver": "MEMORY", "resolver_preload": preload,
	}
}
