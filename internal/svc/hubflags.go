package svc

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// This file has the flags with which a program reaches a store through a NATS hub: a separate NATS cluster that is linked
// to the store's nodes.

// HubOptions say how to reach a store through a NATS hub. The zero value is for a direct connection.
type HubOptions struct {
	// Creds is the path of a NATS credentials file. It is read again for every connection.
	Creds string
	// InboxPrefix replaces _INBOX in reply subjects.
	InboxPrefix string
	// SubjectPrefix selects the store: see client.SubjectPrefix.
	SubjectPrefix string
}

// Flags adds the flags, with the current values as defaults.
func (o *HubOptions) Flags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Creds, "creds", o.Creds, "NATS credentials `file`, for a hub in operator mode")
	fs.StringVar(&o.InboxPrefix, "inbox-prefix", o.InboxPrefix, "`prefix` of reply subjects, in place of _INBOX")
	fs.StringVar(&o.SubjectPrefix, "subject-prefix", o.SubjectPrefix, "`prefix` under which a NATS hub offers the store")
}

// OnHub reports whether the options only make sense for a connection through a NATS hub. On such a connection, the store sees
// every client as the user with which the hub's link has logged in.
func (o HubOptions) OnHub() bool { return o.Creds != "" || o.SubjectPrefix != "" }

// Check validates the options. Errors name the flag.
func (o HubOptions) Check() error {
	if err := api.CheckSubjectPrefix(o.SubjectPrefix); err != nil {
		return fmt.Errorf("--subject-prefix: %w", err)
	}
	if o.InboxPrefix != "" && (!literalSubject.MatchString(o.InboxPrefix) || strings.ContainsAny(o.InboxPrefix, "*>")) {
		return fmt.Errorf("--inbox-prefix %q: want a subject of printable ASCII, without spaces, wildcards or a final dot", o.InboxPrefix)
	}
	if o.Creds != "" {
		if _, _, err := readCreds(o.Creds); err != nil {
			return fmt.Errorf("--creds: %w", err)
		}
	}
	return nil
}

// literalSubject matches tokens of printable ASCII with dots between them.
var literalSubject = regexp.MustCompile(`^[!--/-~]+(\.[!--/-~]+)*$`)

// Client returns the options for the Go client. o must have passed Check.
func (o HubOptions) Client() []client.Option {
	opts := []client.Option{client.SubjectPrefix(o.SubjectPrefix)}
	if o.InboxPrefix != "" {
		opts = append(opts, client.NATS(nats.CustomInboxPrefix(o.InboxPrefix)))
	}
	if o.Creds != "" {
		opts = append(opts, client.NATS(userCredentials(o.Creds)))
	}
	return opts
}

// userCredentials is like nats.UserCredentials, but accepts a file in any encoding that input.ReadTextFile reads.
func userCredentials(path string) nats.Option {
	return nats.UserJWT(func() (string, error) {
		jwt, _, err := readCreds(path)
		return jwt, err
	}, func(nonce []byte) ([]byte, error) {
		_, key, err := readCreds(path)
		if err != nil {
			return nil, err
		}
		return key.Sign(nonce)
	})
}

func readCreds(path string) (jwt string, key nkeys.KeyPair, err error) {
	text, err := input.ReadTextFile(path)
	if err != nil {
		return "", nil, err
	}
	// Check the JWT's form. If the file lacks the BEGIN and END lines, the parser returns the whole text as the JWT, which would
	// send a bare private seed to the server.
	if jwt, err = nkeys.ParseDecoratedJWT(text); err != nil || !strings.HasPrefix(jwt, "eyJ") || strings.ContainsAny(jwt, " \r\n") {
		return "", nil, fmt.Errorf("%s is not a NATS credentials file: it has no user JWT", path)
	}
	if key, err = nkeys.ParseDecoratedUserNKey(text); err != nil {
		return "", nil, fmt.Errorf("%s is not a NATS credentials file: it has no user seed", path)
	}
	if key.Algorithm().IsPostQuantum() { // nats.go cannot log in with such a key
		return "", nil, fmt.Errorf("%s has a post-quantum nkey, but only Ed25519 is supported", path)
	}
	return jwt, key, nil
}
