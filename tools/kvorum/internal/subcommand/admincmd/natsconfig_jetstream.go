package admincmd

import (
	"errors"
	"fmt"
	"strings"
)

// jetStreamRisk explains why a user may want to disable JetStream: the messages that JetStream publishes for a client bypass that
// client's permissions.
const jetStreamRisk = "With JetStream, even a client that is denied the store's subjects can write keys and forge events."

// ownAccounts returns the NATS accounts in which the store's subjects exist, or nil if the user's NATS cluster (the hub) has no
// accounts.
func (c *hubConfig) ownAccounts() []string {
	if c.LinkAccount == "" {
		return nil
	}
	return append([]string{c.LinkAccount}, c.Accounts...)
}

// jetStreamLoss says what disabling JetStream costs.
func (c *hubConfig) jetStreamLoss() string {
	where := "the whole hub"
	if accounts := c.ownAccounts(); accounts != nil {
		where = strings.Join(accounts, " and ")
	}
	return "Without JetStream, the streams, buckets and object stores in " + where + " become unavailable."
}

// checkJetStream requires a choice, because either default would harm some hubs.
func (c *hubConfig) checkJetStream() error {
	switch {
	case c.KeepJetStream && c.DisableJetStream:
		return errors.New("--keep-jetstream and --disable-jetstream exclude each other")
	case !c.KeepJetStream && !c.DisableJetStream:
		return fmt.Errorf("choose --keep-jetstream or --disable-jetstream. %s %s", jetStreamRisk, c.jetStreamLoss())
	}
	return nil
}

func (c *hubConfig) explainJetStream(w *configWriter) {
	w.line("")
	if c.KeepJetStream {
		w.line("# %s", jetStreamRisk)
	} else {
		w.line("# %s", c.jetStreamLoss())
	}
}

// beginAccount starts the block of an account.
func (c *hubConfig) beginAccount(w *configWriter, name string) {
	w.line("  %s: {", configString(name))
	if !c.KeepJetStream {
		w.line("    jetstream: disabled # in the place of this account's own setting")
	}
}
