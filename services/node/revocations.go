package node

import (
	"context"
	"path/filepath"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// revocationsFile, in the data directory, has a copy of the revocation lists that are in effect.
const revocationsFile = "revocations.pem"

// restoreRevocations keeps a start with an older list from undoing revocations.
func (c *Config) restoreRevocations() {
	if c.Certs == nil {
		return
	}
	if err := c.Certs.RestoreRevocations(filepath.Join(c.DataDir, revocationsFile)); err != nil {
		c.Logger.Warn("cannot read the saved revocation lists: only --crl-file applies", "error", err)
	}
}

// saveRevocations keeps the copy current until ctx ends, and saves it once more then.
func (c *Config) saveRevocations(ctx context.Context) {
	if c.Certs == nil {
		return
	}
	for failed := false; ; wait.Idle(ctx, time.Second) {
		last := ctx.Err() != nil
		err := c.Certs.SaveRevocations(filepath.Join(c.DataDir, revocationsFile))
		if err != nil && !failed {
			c.Logger.Warn("cannot save the revocation lists: a restart with an older list would go unnoticed", "error", err)
		}
		if failed = err != nil; last {
			return
		}
	}
}
