package admincmd

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/libs/api"
)

// The files natsconfig_*.go write the configuration that connects a NATS cluster, the hub, to a store.

// minPayloadBytes is the smallest --leaf-max-payload-bytes of a node.
const minPayloadBytes = 64 << 10

// hubConfig describes how a hub, which is the user's own NATS cluster, reaches one store over leaf node links. Errors name the flags
// of kvorum nats-config.
type hubConfig struct {
	Leafs       []string // the nodes' leaf ports: HOST:PORT or a URL, which may have a login
	LinkAccount string   // the hub's account for the leaf node link; empty if the hub has no accounts
	LinkKey     string   // that account's public key in operator mode; empty in account mode
	Accounts    []string // the accounts that import the store
	Prefix      string   // the prefix of the imported subjects; empty for none
	Domain      string   // the JetStream domain of the NATS KeyValue API, if the accounts import that API too
	Inboxes     []string // the inbox prefixes of that API's clients, besides _INBOX
	MaxPayload  uint64   // 0 keeps the hub's own limit
	HubVersion  string   // the oldest version of nats-server in the hub; empty for the newest
	// LinkTimeout is how long a leaf link may leave pings unanswered. 0 keeps the hub's own pings.
	LinkTimeout      time.Duration
	LinkTimeoutGiven bool
	// KeepJetStream leaves JetStream on for the clients that reach the store. Either it or DisableJetStream must be set.
	KeepJetStream, DisableJetStream bool
	// CA, Cert and Key are files on the hub's servers.
	CA, Cert, Key string
}

// accountName matches the accepted account names, which need no quoting in shell commands and file names.
var accountName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_-]*$`)

func (c *hubConfig) check() error {
	for i, name := range append([]string{c.LinkAccount}, c.Accounts...) {
		switch {
		case i == 0 && name == "" && len(c.Accounts) == 0 && c.LinkKey == "":
		case i == 0 && name == "":
			return errors.New("an empty --link-account is for a hub without accounts: remove --account and --link-account-key")
		case !accountName.MatchString(name):
			return fmt.Errorf("account %q: want letters, digits, - and _", name)
		case i > 0 && name == c.LinkAccount:
			return fmt.Errorf("--account %s is the link's own account, which needs no imports: remove it", name)
		case i > 0 && slices.Contains(c.Accounts[:i-1], name):
			return fmt.Errorf("--account %s is given twice", name)
		}
	}
	if err := api.CheckSubjectPrefix(c.Prefix); err != nil {
		return fmt.Errorf("--subject-prefix: %w", err)
	}
	switch {
	case c.Prefix != "" && len(c.Accounts) == 0:
		return errors.New("--subject-prefix applies to imports: name the importing account with --account")
	case c.Domain != "" && (!accountName.MatchString(c.Domain) || slices.Contains([]string{"API", "FC", "ACK"}, c.Domain)):
		return fmt.Errorf("--nats-kv-domain %q: want the nodes' JetStream domain, such as kvorum", c.Domain)
	case c.LinkKey != "" && !nkeys.IsValidAccountID(c.LinkKey):
		return errors.New("--link-account-key: want the public key of an account, which starts with A, or the ID of a post-quantum key")
	case c.MaxPayload != 0 && (c.MaxPayload < minPayloadBytes || c.MaxPayload > api.MaxPayloadBytes):
		return fmt.Errorf("--max-payload-bytes %d: want 64KiB to 8MiB", c.MaxPayload)
	case (c.Cert == "") != (c.Key == ""):
		return errors.New("--link-cert-file and --link-key-file must be used together")
	case strings.ContainsFunc(c.CA+c.Cert+c.Key, unicode.IsControl):
		return errors.New("a file name contains a control character")
	}
	return cmp.Or(c.checkInboxes(), c.checkPings())
}

// Notice returns a warning about the effects of the configuration on the rest of the hub.
func (c *hubConfig) Notice() string {
	notice := c.pingNotice()
	if c.DisableJetStream {
		notice = append(notice, c.jetStreamLoss())
	}
	return strings.Join(notice, " ")
}

// leafURL returns the URL for the hub's leaf node connection to a node. The error does not repeat the address, which may have a
// password.
func leafURL(address string) (string, error) {
	if !strings.Contains(address, "://") {
		address = "nats://" + address
	}
	u, err := url.Parse(address)
	if err != nil || (u.Scheme != "nats" && u.Scheme != "tls") || u.Path != "" || u.RawQuery != "" || u.Fragment != "" {
		return "", errors.New("want HOST:PORT or nats://USER:PASSWORD@HOST:PORT, with special characters in the credentials encoded as %XX")
	}
	host, port, err := net.SplitHostPort(u.Host)
	if n, _ := strconv.ParseUint(port, 10, 64); err != nil || host == "" || n == 0 || n>>16 != 0 {
		return "", errors.New("want the HOST:PORT of a node's --leaf-listen")
	}
	if net.ParseIP(host).IsUnspecified() {
		return "", fmt.Errorf("%s is only for listening: want an address that the hub can reach", host)
	}
	return u.String(), nil
}

// Text returns the configuration, or an error if c is invalid.
func (c *hubConfig) Text() (string, error) {
	if err := c.check(); err != nil {
		return "", err
	}
	var urls []string
	for i, address := range c.Leafs {
		u, err := leafURL(address)
		if err != nil {
			return "", fmt.Errorf("address %d: %w", i+1, err)
		}
		urls = append(urls, u)
	}
	if err := cmp.Or(c.checkJetStream(), c.checkPingChoice()); err != nil {
		return "", err
	}
	var w configWriter
	c.server(&w, urls)
	c.explainJetStream(&w)
	switch {
	case c.LinkKey != "":
		c.nscCommands(&w)
	case c.LinkAccount != "":
		c.accounts(&w)
	case !c.KeepJetStream:
		w.line("jetstream: disabled # start nats-server without -js, which overrides this")
	}
	return w.String(), nil
}
