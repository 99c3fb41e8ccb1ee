package node

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// protectedMarker is an empty file in a data directory that was created in protected mode. A new cluster passes through all
// earlier cluster versions, and the file tells it from an old cluster if a node restarts meanwhile.
const protectedMarker = "PROTECTED_MODE"

// openListeners returns the listeners at which other machines have full access while authentication is disabled.
func (c *Config) openListeners() []string {
	if !c.AllowAnonymous {
		return nil
	}
	return c.exposed
}

// protects reports whether protected mode applies to any listener.
func (c *Config) protects() bool { return !c.AllowAnonymous && len(c.exposed) > 0 }

// checkOpenCluster refuses to turn protected mode on in a cluster whose clients may rely on anonymous access. So a rolling
// upgrade stops at its first node, instead of locking the clients out one node at a time.
func (c *Config) checkOpenCluster() error {
	_, m := badgerstore.Inspect(c.DataDir)
	if !c.protects() || m.State == "" || m.Users || capability.ProtectedMode.In(m.Roster) {
		return nil
	}
	if _, err := os.Stat(filepath.Join(c.DataDir, protectedMarker)); err == nil {
		return nil
	}
	return svc.Usagef("this cluster has admitted anonymous clients at %s, which this release would lock out. "+
		"Add `allow-anonymous = true` to the settings of each node and gateway when you upgrade it, but not earlier, because 0.9.0 refuses "+
		"that setting (--allow-anonymous, or allowAnonymous=true in the Helm chart). "+
		"To secure the cluster, finish the upgrade, run `kvorum auth enable`, and remove the setting", strings.Join(c.exposed, ", "))
}

// recordProtected creates protectedMarker in a new data directory.
func (c *Config) recordProtected() error {
	if !c.newData || !c.protects() {
		return nil
	}
	return atomicfile.Replace(filepath.Join(c.DataDir, protectedMarker), nil)
}
