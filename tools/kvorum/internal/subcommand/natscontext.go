package subcommand

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"golang.org/x/net/proxy"
)

// This file reads a context of the nats command line. That program's own library would link nats-server, whose
// initialisation adds a third to the CPU time of every command.

// NATSContext has the servers and the connection options of a nats CLI context.
type NATSContext struct {
	URLs    string
	Options []nats.Option
}

// contextSettings are the fields of a context's file that concern the connection.
type contextSettings struct {
	URL         string `json:"url"`
	User        string `json:"user"`
	Password    string `json:"password"`
	Token       string `json:"token"`
	Creds       string `json:"creds"`
	NKey        string `json:"nkey"`
	JWT         string `json:"user_jwt"`
	Seed        string `json:"user_seed"`
	NSC         string `json:"nsc"`
	Cert        string `json:"cert"`
	Key         string `json:"key"`
	CA          string `json:"ca"`
	TLSFirst    bool   `json:"tls_first"`
	SOCKSProxy  string `json:"socks_proxy"`
	InboxPrefix string `json:"inbox_prefix"`
	CertStore   string `json:"windows_cert_store"`
}

// LoadNATSContext reads the context with a name, or the file at an absolute path.
func LoadNATSContext(ctx context.Context, name string) (NATSContext, error) {
	s, err := readNATSContext(name)
	if err != nil {
		return NATSContext{}, fmt.Errorf("NATS context %q: %w (nats context ls lists the contexts)", name, err)
	}
	options, err := s.options(ctx)
	if err == nil {
		err = checkNATSOptions(options)
	}
	if err != nil {
		return NATSContext{}, fmt.Errorf("NATS context %q: %w", name, err)
	}
	return NATSContext{URLs: cmp.Or(s.URL, nats.DefaultURL), Options: options}, nil
}

func readNATSContext(name string) (*contextSettings, error) {
	path := name
	if !filepath.IsAbs(name) {
		if strings.ContainsAny(name, `/\`) {
			return nil, errors.New("give a name or an absolute path")
		}
		path = filepath.Join(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), referencedPath("~/.config")), "nats", "context", name+".json")
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var s contextSettings
	return &s, json.Unmarshal(text, &s)
}

// options returns the connection options. It first completes the settings with those of their nsc profile.
func (s *contextSettings) options(ctx context.Context) ([]nats.Option, error) {
	if s.CertStore != "" {
		return nil, errors.New("the certificate store of Windows is not supported: set cert and key")
	}
	for field, setting := range map[string]string{"cert": s.Cert, "key": s.Key, "ca": s.CA} {
		if !isFile(setting) {
			return nil, fmt.Errorf("%s: want the path of a file", field) // the setting may be the key itself
		}
	}
	s.Creds, s.NKey = os.ExpandEnv(s.Creds), os.ExpandEnv(s.NKey) // a variable may be any part of a reference
	if s.NSC != "" {
		p, err := nscProfile(ctx, s.NSC)
		if err != nil {
			return nil, err
		}
		s.URL, s.Creds = cmp.Or(s.URL, strings.Join(p.Operator.URLs, ",")), cmp.Or(s.Creds, p.Creds)
	}
	login, err := s.login(ctx)
	if err != nil {
		return nil, err
	}
	token, err := referencedText(ctx, "token", s.Token)
	if err != nil {
		return nil, err
	}
	var options []nats.Option
	addIf := func(given bool, option nats.Option) {
		if given {
			options = append(options, option)
		}
	}
	addIf(login != nil, login)
	addIf(token != "", nats.Token(token))
	addIf(s.Cert != "" && s.Key != "", nats.ClientCert(referencedPath(s.Cert), referencedPath(s.Key)))
	addIf(s.CA != "", nats.RootCAs(referencedPath(s.CA)))
	addIf(s.TLSFirst, nats.TLSHandshakeFirst())
	addIf(s.SOCKSProxy != "", throughProxy(s.SOCKSProxy))
	addIf(s.InboxPrefix != "", nats.CustomInboxPrefix(s.InboxPrefix))
	return options, nil
}

// login returns the option for the context's credentials other than a token, or nil. Credentials in a file are read again for
// each connection.
func (s *contextSettings) login(ctx context.Context) (nats.Option, error) {
	switch {
	case s.User != "":
		password, err := referencedText(ctx, "password", s.Password)
		return nats.UserInfo(s.User, password), err
	case s.Creds != "" && isFile(s.Creds):
		return nats.UserCredentials(referencedPath(s.Creds)), nil
	case s.Creds != "":
		creds, err := referencedText(ctx, "creds", s.Creds)
		return nats.UserCredentialBytes([]byte(creds)), err
	case s.NKey != "" && isFile(s.NKey):
		return nats.NkeyOptionFromSeed(referencedPath(s.NKey))
	case s.NKey != "":
		seed, err := referencedText(ctx, "nkey", s.NKey)
		return withSeed(seed), err
	case s.JWT != "":
		jwt, jwtErr := referencedText(ctx, "user_jwt", s.JWT)
		seed, seedErr := referencedText(ctx, "user_seed", s.Seed)
		return withJWT(jwt, seed), cmp.Or(jwtErr, seedErr)
	}
	return nil, nil
}

func withSeed(seed string) nats.Option {
	return func(o *nats.Options) error {
		pair, err := nkeys.ParseDecoratedUserNKey([]byte(seed))
		if err != nil {
			return fmt.Errorf("nkey: %w", err)
		}
		o.SignatureCB = pair.Sign
		o.Nkey, err = pair.PublicKey()
		return err
	}
}

// withJWT logs in with a user's JWT. Without a seed, that is a bearer token.
func withJWT(jwt, seed string) nats.Option {
	if seed != "" {
		return nats.UserJWTAndSeed(jwt, seed)
	}
	return nats.UserJWT(func() (string, error) { return jwt, nil }, func([]byte) ([]byte, error) { return nil, nil })
}

func throughProxy(address string) nats.Option {
	return func(o *nats.Options) error {
		u, err := url.Parse(address)
		if err != nil {
			return errors.New("socks_proxy is not a URL") // the error would show its password
		}
		o.CustomDialer, err = proxy.FromURL(u, proxy.Direct)
		return err
	}
}

// checkNATSOptions applies the options once, so that an unreadable file is reported before any attempt to
// connect.
func checkNATSOptions(options []nats.Option) error {
	var o nats.Options
	for _, apply := range options {
		if err := apply(&o); err != nil {
			return err
		}
	}
	return nil
}

// withoutCredentials is an option that removes the credentials of the options before it.
func withoutCredentials(o *nats.Options) error {
	o.User, o.Password, o.Token, o.Nkey = "", "", "", ""
	o.UserJWT, o.SignatureCB = nil, nil
	return nil
}
