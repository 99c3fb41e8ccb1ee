package natsconfig

import "strings"

// jetStreamRisk explains why the configuration disables JetStream: the messages that JetStream publishes for a client bypass that
// client's permissions.
const jetStreamRisk = "With JetStream, even a client that is denied the store's subjects can write keys and forge events."

// ownAccounts returns the NATS accounts in which the store's subjects exist, or nil if the user's NATS cluster (the hub) has no
// accounts.
func (c *Config) ownAccounts() []string {
	if c.LinkAccount == "" {
		return nil
	}
	return append([]string{c.LinkAccount}, c.Accounts...)
}

// Notice returns sentences which warn that the configuration disables JetStream, or nil with KeepJetStream.
func (c *Config) Notice() []string {
	if c.KeepJetStream {
		return nil
	}
	where := "the whole hub"
	if accounts := c.ownAccounts(); accounts != nil {
		where = strings.Join(accounts, " and ")
	}
	return []string{
		"This disables JetStream in " + where + ": the streams, buckets and object stores there become unavailable.",
		jetStreamRisk,
		"If you trust every client there, keep it with --keep-jetstream.",
	}
}

func (c *Config) explainJetStream(w *writer) {
	w.line("")
	if c.KeepJetStream {
		w.line("# %s", jetStreamRisk)
	}
	for _, sentence := range c.Notice() {
		w.line("# %s", sentence)
	}
}

// beginAccount starts the block of an account.
func (c *Config) beginAccount(w *writer, name string) {
	w.line("  %s: {", quote(name))
	if !c.KeepJetStream {
		w.line("    jetstream: disabled # in the place of this account's own setting")
	}
}
