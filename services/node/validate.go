package node

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/audit"
	"github.com/kvorum/kvorum/services/node/internal/authn"
)

// validate checks the settings that are given. Unlike check, it allows required settings to be missing, so that --print-config
// can use it.
func (c *Config) validate() error {
	if err := api.CheckNodeName(c.Name); c.Name != "" && err != nil {
		return fmt.Errorf("--name: %w", err)
	}
	if strings.Contains(c.Token, " ") {
		return errors.New("--cluster-token cannot contain spaces")
	}
	if c.RouteListen == "" {
		return errors.New("--route-listen is empty: want HOST:PORT")
	}
	if err := c.Doors.CheckOrigins(); err != nil {
		return fmt.Errorf("--websocket-origins: %w", err)
	}
	if err := c.Doors.CheckLeafMaxPayload(); err != nil {
		return fmt.Errorf("--leaf-max-payload-bytes: %w", err)
	}
	for _, prefix := range c.InboxPrefixes {
		if err := natsbus.CheckInboxPrefix(prefix); err != nil {
			return fmt.Errorf("--inbox-prefixes: %w", err)
		}
	}
	if info, err := os.Stat(c.DataDir); err == nil && !info.IsDir() {
		return fmt.Errorf("--data-dir %s is not a directory", c.DataDir)
	}
	if c.AuditLog != "" {
		if err := audit.CheckWritable(c.AuditLog, c.DataDir); err != nil {
			return fmt.Errorf("--audit-log %s cannot be written: %w", c.AuditLog, err)
		}
	}
	return cmp.Or(c.checkPeerList(), c.checkLimits(), c.checkDomain(), c.checkStandby(), policy.CheckFlag(c.MayDiffer))
}

func (c *Config) checkStandby() error {
	switch {
	case !c.Standby:
		return nil
	case c.Replaces != "":
		return errors.New("--standby and --replaces are mutually exclusive: a standby does not vote, so it cannot replace a member")
	case c.LeaveOnStop || c.Set != nil:
		return errors.New("--standby cannot be combined with --leave-on-stop or --statefulset: a standby must keep its data when it stops")
	case slices.ContainsFunc(c.Peers, func(p Peer) bool { return p.Name == c.Name }):
		return fmt.Errorf("--standby: %s is in --peers, and the initial members vote: set --join instead of --peers", c.Name)
	}
	return nil
}

func (c *Config) checkLimits() error {
	if err := c.timing().Check(); err != nil {
		return fmt.Errorf("--election-timeout %s: %w", c.ElectionTimeout, err)
	}
	switch {
	case c.ScrubInterval != 0 && c.ScrubInterval < time.Second:
		return fmt.Errorf("--scrub-interval %s: it must be at least 1s, or 0 to disable scrubs", c.ScrubInterval)
	case c.tokenTTL() < minTokenTTL:
		return fmt.Errorf("--auth-token-ttl %s: it must be at least %s", c.TokenTTL, minTokenTTL)
	case c.MaxTxnOps != 0 && (c.MaxTxnOps < api.MaxTxnOps || c.MaxTxnOps > api.TxnOpsCeiling):
		return fmt.Errorf("--max-txn-ops %d: want %d to %d", c.MaxTxnOps, api.MaxTxnOps, api.TxnOpsCeiling)
	case c.MaxRequestBytes != 0 && (c.MaxRequestBytes < api.MaxRequestBytes || c.MaxRequestBytes > api.RequestBytesCeiling):
		return fmt.Errorf("--max-request-bytes %d: want %d to %d", c.MaxRequestBytes, api.MaxRequestBytes, api.RequestBytesCeiling)
	case c.EtcdProgressInterval != 0 && c.EtcdProgressInterval < minProgressInterval:
		return fmt.Errorf("--watch-progress-notify-interval %s: want at least %s", c.EtcdProgressInterval, minProgressInterval)
	case c.MaxSubscriptions != 0 && (c.MaxSubscriptions < natsbus.FewestSubscriptions || c.MaxSubscriptions > math.MaxInt32):
		return fmt.Errorf("--max-subscriptions %d: want %d to %d", c.MaxSubscriptions, natsbus.FewestSubscriptions, math.MaxInt32)
	case c.SlowRequest < 0:
		return fmt.Errorf("--slow-request %s: want a duration, or 0 to disable the log", c.SlowRequest)
	}
	return nil
}

// loadFiles reads the secrets, keys and certificates that are given.
func (c *Config) loadFiles(secretFile, jwtKeyFile string, files certs.Files) (err error) {
	if secretFile != "" {
		if c.Secret, c.SecondarySecret, err = svc.ReadSecrets(secretFile); err != nil {
			return err
		}
	}
	if jwtKeyFile != "" {
		key, err := authn.ReadJWT(jwtKeyFile)
		if err != nil {
			return err
		}
		c.WebTokens = (*webTokens)(key)
	}
	if err := c.openIssuers(); err != nil {
		return err
	}
	if err := files.CheckListener(c.ClientCertAuth, c.AllowPlain); err != nil || !files.Given() {
		return err
	}
	if c.Certs, err = files.Load(c.Logger); err == nil {
		_, err = c.Certs.NodeConfig()
	}
	return err
}

// openIssuers reads IssuersFile, unless that has been done.
func (c *Config) openIssuers() (err error) {
	if c.IssuersFile != "" && c.issuers == nil {
		c.issuers, err = authn.OpenIssuers(c.IssuersFile, c.DataDir, c.Logger)
	}
	return err
}
