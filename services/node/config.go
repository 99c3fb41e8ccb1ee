package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/authn"
	"github.com/kvorum/kvorum/services/node/internal/bootstrap"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// Config describes a node. Run checks it.
type Config struct {
	Name string
	// Peers are the founding members with the addresses of their peer buses. A node that
	// is not among them joins their cluster.
	Peers []Peer
	// NewCluster promises that the cluster has never run. Otherwise a single node with an empty
	// directory first listens for members that remember it.
	NewCluster bool
	// SharedDisk promises that all members keep their data in one place, as in kvorum dev, so that this node cannot lose its own
	// alone. Like NewCluster, it lets a node that is alone in Peers have other members.
	SharedDisk bool
	// Join is where NATS clients reach a cluster that the node is to join: URLs, separated
	// by commas. It takes the place of Peers. A member asks there only while it has no leader.
	Join string
	// Replaces is the name of a member that is removed once this node votes.
	Replaces string
	// Standby has the node join as a permanent learner that serves only its own clients.
	Standby bool
	// LeaderPriority makes a leader with a lower one hand over to this node, while the node is healthy.
	LeaderPriority uint64
	// ElectionTimeout scales every timer that judges a peer or a disk; 0: one second.
	ElectionTimeout time.Duration
	// LeaveOnStop has the node leave the cluster when it is told to stop, and join it anew
	// when it starts again.
	LeaveOnStop bool
	// Set is the StatefulSet that the node belongs to: the node leaves the cluster when that is
	// scaled down. nil: none.
	Set *statefulset.Set
	// Token tells clusters with the same members apart; empty: the cluster's own.
	Token   string
	DataDir string
	// Listen is the address for NATS clients, PeerListen for the other nodes'
	// peer buses, RouteListen for the routes of the client bus.
	Listen, PeerListen, RouteListen string
	// Doors are for browsers and for other sites.
	Doors natsbus.Doors
	// LeafRequireReply drops the requests without a reply subject that come over the leaf links of any node.
	LeafRequireReply bool
	// MaxSubscriptions bounds those of one connection or leaf link; 0: natsbus.MaxSubscriptions.
	MaxSubscriptions int
	// InboxPrefixes may be used by all clients, also those that may read only some keys.
	InboxPrefixes []string
	// Advertise is the host under which others reach this node. Empty: that in Peers, or
	// this machine's address on the way to them.
	Advertise string
	// Routes are further client-bus addresses of other nodes.
	Routes []string
	// Secret is what every route presents. SecondarySecret is also accepted during a rotation.
	Secret, SecondarySecret string
	// Certs are the node's certificate and CA, for clients and for other nodes; nil: no TLS.
	// AllowPlain lets clients in that do without.
	Certs      *certs.Source
	AllowPlain bool
	// ClientCertAuth requires a certificate from the CA at every client listener.
	ClientCertAuth bool
	// AllowAnonymous turns protected mode off: see internal/svc/protected.go.
	AllowAnonymous bool
	// WebTokens, if not nil, are the tokens of users, beside those of the nodes' own.
	WebTokens *webTokens
	// IssuersFile lists the issuers of workload tokens, and is read again when it changes; empty: none.
	IssuersFile string
	issuers     *authn.Issuers // of IssuersFile: see openIssuers
	// MayDiffer names the flags in which this node differs from the others on purpose.
	MayDiffer []string
	// TokenTTL is the lifetime of an authentication token; 0: 24 hours.
	TokenTTL time.Duration
	// AuditLog is a file for who did what to which keys; empty: none.
	AuditLog string
	// Retention of revisions; older ones are compacted by the leader.
	Retention Retention
	// MinFreeBytes of disk space, below which writes that grow are refused.
	MinFreeBytes uint64
	// QuotaBytes is what the state may take before writes that grow are refused; 0: no bound.
	QuotaBytes uint64
	// MaxTxnOps bounds the operations of the transactions that this node admits; 0: api.MaxTxnOps.
	MaxTxnOps int
	// MaxRequestBytes bounds the keys and values of the writes that this node admits; 0: api.MaxRequestBytes.
	MaxRequestBytes int
	// LogRetainBytes is how much log a follower that is away keeps at most.
	LogRetainBytes uint64
	// ScrubInterval is how often all data is read and its checksums are
	// verified; 0 never.
	ScrubInterval time.Duration
	// SlowRequest is what a request may take before it is logged; 0: none is, nor those that
	// fail.
	SlowRequest time.Duration
	// EtcdProgressBeforeCompaction has Gateway send progress to watches that did not ask for it.
	EtcdProgressBeforeCompaction bool
	// EtcdProgressInterval is how often Gateway notifies idle watches that ask for progress; 0: its default.
	EtcdProgressInterval time.Duration
	// EtcdListen is where Gateway listens for clients of etcd; empty: nowhere. EtcdAdvertise are
	// its URLs, for clients that ask for endpoints.
	EtcdListen    string
	EtcdAdvertise []string
	Gateway       Gateway
	// NatsKV has KeyValue serve the KeyValue API of NATS clients. NatsKVDomain is its JetStream
	// domain behind leaf nodes; empty: none.
	NatsKV       bool
	NatsKVDomain string
	KeyValue     *KeyValue
	// MetricsListen is where metrics and probes are served: see monitor.Flag.
	MetricsListen string
	Version       string
	Logger        *slog.Logger

	newData bool     // DataDir had no data when Run began
	exposed []string // the result of findExposed when Run began
}

// Peer is a founding member.
type Peer = cluster.Peer

// webTokens is the key of --jwt-key-file.
type webTokens authn.JWT

// ClusterID is made from the founding members' names and the token.
func (c *Config) ClusterID() uint64 { return cluster.ID(c.Peers, c.Token) }

func (c *Config) timing() timing.Scale { return timing.Scale(c.ElectionTimeout) }

func (c *Config) clusterOptions() cluster.Options {
	return cluster.Options{
		Name: c.Name, Token: c.Token, DataDir: c.DataDir, Secret: c.Secret, SecondarySecret: c.SecondarySecret, Peers: c.Peers, JoinHosts: bootstrap.JoinHosts(c.Join),
		Advertise: c.Advertise, Listen: c.Listen, PeerListen: c.PeerListen, RouteListen: c.RouteListen, Routes: c.Routes, Doors: c.Doors,
		Certs: c.Certs, AllowPlain: c.AllowPlain, ClientCertAuth: c.ClientCertAuth, AllowAnonymous: c.AllowAnonymous, Log: c.Logger, InboxPrefixes: c.InboxPrefixes,
		MaxSubscriptions: c.MaxSubscriptions, MaxRequestBytes: c.MaxRequestBytes, MinFreeBytes: c.MinFreeBytes, Timing: c.timing(),
		SharedDisk: c.SharedDisk || c.NewCluster,
	}
}

func (c *Config) bootstrapOptions() bootstrap.Options {
	return bootstrap.Options{Join: c.Join, Replaces: c.Replaces, LeaveOnStop: c.LeaveOnStop, Standby: c.Standby, Set: c.Set}
}

// ParsePeers reads "NAME=HOST:PORT,...".
func ParsePeers(s string) ([]Peer, error) {
	var peers []Peer
	parts := svc.List(s)
	for _, part := range parts {
		name, address, ok := strings.Cut(part, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("--peers: %q is not NAME=HOST:PORT", part)
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, fmt.Errorf("--peers: the address of %s: %w", name, err)
		}
		peers = append(peers, Peer{Name: name, Address: address})
	}
	return peers, nil
}

// check refuses a configuration that cannot work, and says what to change.
func (c *Config) check() error {
	if err := c.checkPeers(); err != nil {
		return err
	}
	if err := cmp.Or(c.checkLimits(), c.checkStandby()); err != nil {
		return err
	}
	if c.ClientCertAuth && (c.Certs == nil || c.AllowPlain) {
		return errors.New("--client-cert-auth requires --cert-file and --ca-file, and cannot be combined with --allow-plain")
	}
	if c.DataDir == "" {
		return fmt.Errorf("--data-dir is missing: specify this node's data directory")
	}
	if len(c.Secret) < 16 {
		return fmt.Errorf("the cluster secret is missing or shorter than 16 bytes: set --secret-file, with the same secret on every node")
	}
	return nil
}

func (c *Config) checkPeers() error {
	if err := api.CheckNodeName(c.Name); err != nil {
		return fmt.Errorf("--name: %w", err)
	}
	if _, m := badgerstore.Inspect(c.DataDir); len(c.Peers) == 0 && c.Join == "" && m.Roster.GetVersion() == 0 {
		return errors.New("--peers is missing: list all initial members as NAME=HOST:PORT,...; or set --join to the client address of a node to join an existing cluster")
	}
	return c.checkPeerList()
}

func (c *Config) checkPeerList() error {
	if n := len(c.Peers); n > 0 && (n%2 == 0 || n > roster.VotersMax) && !c.peersAreMembers() {
		return fmt.Errorf("--peers lists %d nodes: a new cluster starts with 1, 3, 5 or 7; others can join later", n)
	}
	seen := map[string]bool{}
	for _, p := range c.Peers {
		if err := api.CheckNodeName(p.Name); err != nil {
			return fmt.Errorf("--peers: %w", err)
		}
		if seen[p.Name] || seen[p.Address] {
			return fmt.Errorf("--peers: %s=%s has a duplicate name or address", p.Name, p.Address)
		}
		seen[p.Name], seen[p.Address] = true, true
	}
	return nil
}

// peersAreMembers reports whether Peers only gives addresses of members in the data directory.
func (c *Config) peersAreMembers() bool {
	_, m := badgerstore.Inspect(c.DataDir)
	return m.Roster.GetVersion() > 0 && !slices.ContainsFunc(c.Peers, func(p Peer) bool { return roster.Named(m.Roster, p.Name) == nil })
}

// peerPort is that of this node in Peers.
func (c *Config) peerPort() string {
	i := slices.IndexFunc(c.Peers, func(p Peer) bool { return p.Name == c.Name })
	if i < 0 {
		return cluster.DefaultPeerPort
	}
	_, port, _ := net.SplitHostPort(c.Peers[i].Address) // ParsePeers has approved it
	return port
}
