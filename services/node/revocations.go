package node

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// revocationsFile, in the data directory, has a copy of the revocation lists that are in effect.
const revocationsFile = "revocations.pem"

// restoreRevocations loads the saved revocation lists, so that a restart with an older list, or without one, does not undo
// revocations.
func (c *Config) restoreRevocations() error {
	if c.Certs == nil {
		return nil
	}
	if err := c.Certs.RestoreRevocations(filepath.Join(c.DataDir, revocationsFile)); err != nil {
		return svc.Final(fmt.Errorf("cannot read the saved revocation lists, so revoked certificates could work: %w. "+
			"Copy another node's file, or delete this one if --crl-file has the current list", err))
	}
	return nil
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
