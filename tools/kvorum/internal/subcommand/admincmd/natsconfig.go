package admincmd

import (
	"context"
	"io"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// NATSConfigCommand returns kvorum nats-config.
func NATSConfigCommand() *subcommand.Command {
	var c hubConfig
	fs := pflag.NewFlagSet("nats-config", pflag.ContinueOnError)
	fs.SortFlags = false
	fs.StringSliceVar(&c.Accounts, "account", nil, "`accounts` of the hub that import the store, under --subject-prefix if that is given")
	fs.StringVar(&c.LinkAccount, "link-account", "KVORUM", "the hub's `account` for the link; each store needs its own. Empty: the hub has no accounts")
	fs.StringVar(&c.LinkKey, "link-account-key", "", "for a hub in operator mode: the public `key` of that account")
	fs.StringVar(&c.Domain, "nats-kv-domain", "", "those accounts also import the NATS KeyValue API, under this JetStream `domain` of the nodes")
	fs.StringSliceVar(&c.Inboxes, "inbox-prefixes", nil, "inbox `prefixes` of the clients that watch or list buckets through that API, besides _INBOX")
	fs.BoolVar(&c.KeepJetStream, "keep-jetstream", false, "leave JetStream on in those accounts and the link's; its clients can then write keys and forge events")
	fs.BoolVar(&c.DisableJetStream, "disable-jetstream", false, "turn JetStream off in those accounts and the link's; their streams and buckets become unavailable")
	fs.StringVar(&c.HubVersion, "hub-version", "", "the oldest `version` of nats-server in the hub; needed if it is older than 2.15.3")
	fs.DurationVar(&c.LinkTimeout, "link-timeout", 0, "the hub closes any of its leaf links that answers no ping for this long, such as 3s; 0 keeps its own pings")
	fs.Uint64Var(&c.MaxPayload, "max-payload-bytes", 0, "set the hub's max_payload, for all its clients; by default it stays as it is")
	fs.StringVar(&c.CA, "link-ca-file", "", "`path` on the hub's servers of the CA that signed the nodes' certificates")
	fs.StringVar(&c.Cert, "link-cert-file", "", "`path` on the hub's servers of the link's client certificate")
	fs.StringVar(&c.Key, "link-key-file", "", "`path` on the hub's servers of that certificate's key")
	return &subcommand.Command{
		Name: "nats-config", Args: "ADDRESS...", Summary: "print the configuration for your NATS cluster", Least: 1, Most: 100, Flags: fs,
		Example: "kvorum nats-config --account APP --keep-jetstream --link-timeout 3s \\\n  n1:7422 n2:7422 n3:7422\n" +
			"kvorum nats-config --account APP --disable-jetstream --subject-prefix eu \\\n  --link-timeout 3s --link-account KVORUM_EU nats://hub:PASSWORD@eu1:7422",
		Details: "Prints the settings with which the servers of a NATS cluster, the hub, connect to a store. Each ADDRESS is\n" +
			"the --leaf-listen of a node, with the link's credentials if authentication is enabled. All clients of the hub\n" +
			"share that user's permissions: the hub's own permissions can separate stores, but not keys. This command\n" +
			"works offline. It requires either --keep-jetstream or --disable-jetstream, --account or --link-account,\n" +
			"and --link-timeout unless --hub-version is older than 2.15.3.",
		Run: func(_ context.Context, s *subcommand.Session, addresses []string) error {
			if s.Output != "" {
				return subcommand.Usagef("nats-config prints NATS's own format: remove --output")
			}
			// The default link account is safe only where another flag shows that the hub already has accounts.
			if len(c.Accounts) == 0 && c.LinkKey == "" && !fs.Changed("link-account") {
				return subcommand.Usagef("name your programs' account with --account, or pass --link-account '' if the hub has no accounts " +
					"besides the system account. A first account would turn off its JetStream, and could lock out its clients")
			}
			c.Leafs, c.Prefix, c.LinkTimeoutGiven = addresses, s.Login.Hub.SubjectPrefix, fs.Changed("link-timeout")
			text, err := c.Text()
			if err != nil {
				return subcommand.Usagef("%v", err)
			}
			s.Warn(c.Notice())
			_, err = io.WriteString(s.Out, text)
			return err
		},
	}
}
