package node

import (
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/authn"
)

// publicSecretInterval is how often a node that accepts the public secret checks that authentication is still disabled.
const publicSecretInterval = 100 * time.Millisecond

func (c *Config) publicSecret() bool { return authn.IsPublicSecret(c.Secret, c.SecondarySecret) }

// checkPublicSecret fails if the node accepts the public secret, and its stored data has authentication enabled.
func (n *Node) checkPublicSecret() error {
	if n.cfg.publicSecret() && (n.data.AuthEnabled.Load() || n.raft.State().Judge != nil) {
		return authn.ErrPublicSecretWithAuth
	}
	return nil
}

// guardPublicSecret stops a node that accepts the public secret once authentication is enabled. A leader that no longer accepts
// that secret can enable it.
func (n *Node) guardPublicSecret() {
	enabled := func() bool { return n.raft.State().Judge != nil && !n.raft.Behind() }
	if n.cfg.publicSecret() && wait.Poll(n.ctx, publicSecretInterval, enabled) {
		n.fail(authn.ErrPublicSecretWithAuth)
	}
}
