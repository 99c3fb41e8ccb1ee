package node

import (
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// revocationsFile, in the data directory, has a copy of the revocation lists that are in effect.
const revocationsFile = "revocations.pem"

// restoreRevocations loads the saved revocation lists, so that a restart with an older list does not undo revocations.
func (c *Config) restoreRevocations() {
	if c.Certs == nil {
		return
	}
	if err := c.Certs.RestoreRevocations(filepath.Join(c.DataDir, revocationsFile)); err != nil {
		c.Logger.Warn("cannot read the saved revocation lists: revoked certificates may work", "error", err)
	}
}

// saveRevocations keeps the saved copy of the certificate revocation lists up to date. It saves the copy once more when the node
// stops, and then returns.
func (n *Node) saveRevocations() {
	c := n.cfg
	if c.Certs == nil {
		return
	}
	for failed := false; ; wait.Idle(n.ctx, time.Second) {
		last := n.ctx.Err() != nil
		err := c.Certs.SaveRevocations(filepath.Join(c.DataDir, revocationsFile))
		if err != nil && !failed {
			c.Logger.Warn("cannot save the revocation lists: a restart with an older list would go unnoticed", "error", err)
		}
		n.unsaved.Store(&err)
		failed = err != nil
		if last {
			return
		}
	}
}
