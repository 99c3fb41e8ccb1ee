// Package bootstrap prepares a data directory before Raft starts: it joins a running cluster,
// replaces corrupt data so that the node can be rebuilt from the others, or restores a backup.
package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// contactTimeout is how long a node looks for the cluster that it is to join.
const contactTimeout = 30 * time.Second

// Options say how a node finds its cluster. See node.Config.
type Options struct {
	Join, Replaces string
	LeaveOnStop    bool
	Standby        bool
	Set            *statefulset.Set
}

// Prepare returns when the node may open its data directory as a member, or as an initial member.
func Prepare(ctx context.Context, v *cluster.View, o Options) (err error) {
	_, m := badgerstore.Inspect(v.Options.DataDir)
	if m.State == "" && o.Join == "" {
		if err := v.AwaitOneCluster(ctx); err != nil {
			return err
		}
	}
	var ownAddress string
	if m.State == "" && v.Admitted {
		if ownAddress, err = askForOwnAddress(ctx, v); err != nil {
			return err
		}
	}
	if !v.Admitted {
		if err := join(ctx, v, o); err != nil {
			return err
		}
	}
	if o.Standby {
		if err := checkStandby(v); err != nil {
			return err
		}
	}
	v.WarnIfForeign()
	if err := v.CheckDuplicate(ctx, ownAddress); err != nil {
		return err
	}
	return foundAlone(ctx, v, o.Set)
}

// join adds a node without data to a running cluster, and then creates its data directory.
func join(ctx context.Context, v *cluster.View, o Options) (err error) {
	dir := v.Options.DataDir
	if err := badgerstore.CheckReadable(dir); err != nil { // before the cluster changes its members for this node
		return err
	}
	if found, m := badgerstore.Inspect(dir); m.State != "" && !v.Removed {
		return fmt.Errorf("%w: %s belongs to node %q, which is not a member of the cluster in --peers: use an empty directory", badgerstore.ErrOtherNode, dir, found.Name)
	}
	if o.Join != "" {
		if err := discover(ctx, v, o.Join); err != nil {
			return err
		}
	}
	j := &joiner{view: v, replaces: o.Replaces, leaveOnStop: o.LeaveOnStop, standby: o.Standby, incarnation: cluster.NewIncarnation()}
	if o.Standby {
		j.incarnation = roster.StandbyIncarnation(j.incarnation)
	}
	v.NodeID = cluster.JoinerID(v.Name, j.incarnation)
	if j.peers, err = v.StartPeers(ctx, discardInbox{}); err != nil {
		return err
	}
	defer j.peers.Close()
	m, err := j.run(ctx)
	if err != nil {
		return err
	}
	m = v.Annotate(m)
	if o.Replaces != "" {
		m.Replaces = roster.Named(v.Roster(), o.Replaces).GetId()
		if m.Replaces == 0 {
			v.Options.Log.Warn("--replaces matches no member: this node joins, and no member is removed", "replaces", o.Replaces)
		}
	}
	err = badgerstore.Create(dir, v.Identity, m)
	if errors.Is(err, store.ErrCorrupt) {
		err = badgerstore.Replace(v.StoreConfig(), m)
	}
	v.Admitted = err == nil
	return err
}

// discover asks a node at one of the client URLs for the cluster's identity and members.
func discover(ctx context.Context, v *cluster.View, urls string) error {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	redacted := svc.RedactURLs(urls)
	notice := time.AfterFunc(cluster.WaitingNotice, func() {
		v.Options.Log.Warn("waiting for a node in --join to answer. A restored node answers only once the other nodes in its --peers have started "+
			"with the same --peers, in place of --join", "join", redacted)
	})
	defer notice.Stop()
	c, err := connect(ctx, &v.Options, urls)
	if err != nil {
		return fmt.Errorf("--join %s: %w", redacted, err)
	}
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return fmt.Errorf("--join %s: cannot get the cluster's members: %w", redacted, err)
	}
	token := c.Conn().ConnectedClusterName()
	if v.Options.Token != "" && v.Options.Token != token {
		return fmt.Errorf("--join %s belongs to the cluster %q, but --cluster-token is %q", redacted, token, v.Options.Token)
	}
	v.Token, v.ClusterID = token, status.ClusterId
	known := &command.Roster{Uid: status.ClusterUid}
	for _, m := range status.Members {
		known.Members = append(known.Members, &command.Member{Id: m.Id, Name: m.Name, PeerAddress: m.PeerAddress})
		if !m.Learner {
			known.Voters = append(known.Voters, m.Id)
		}
	}
	v.SetRoster(known)
	return nil
}

// connect opens a client connection. It logs in with the cluster's secret only if an anonymous connection is refused.
func connect(ctx context.Context, o *cluster.Options, urls string) (*client.Client, error) {
	var secure []nats.Option
	if o.Certs != nil {
		secure = append(secure, nats.Secure(o.Certs.ClientConfig()))
	}
	c, err := client.Connect(ctx, urls, client.NATS(secure...))
	if kind := api.KindOf(err); kind != api.KindUnauthenticated && kind != api.KindLoginFailed && kind != api.KindPermissionDenied {
		return c, err
	}
	return client.Connect(ctx, urls, client.NATS(append(secure, nats.Token(api.SecretToken(auth.System, o.Secret)))...))
}

// foundAlone prepares the first start of the only pod of a StatefulSet. It creates a cluster with this node as the only member.
// The other nodes in --peers join when the StatefulSet grows.
func foundAlone(ctx context.Context, v *cluster.View, set *statefulset.Set) error {
	_, m := badgerstore.Inspect(v.Options.DataDir)
	me := v.Find(v.NodeID)
	if set == nil || m.State != "" || me == nil || v.Alone() {
		return nil
	}
	if first, _ := set.First(ctx, v.Name); !first {
		return nil // checked again while the node waits for the others
	}
	// An earlier start may have created a log for all initial members.
	err := badgerstore.Create(v.Options.DataDir, v.Identity, roster.Membership{})
	if err == nil {
		v.SetRoster(&command.Roster{Members: []*command.Member{proto.CloneOf(me)}, Voters: []uint64{me.Id}})
	} else if errors.Is(err, store.ErrCorrupt) {
		return nil // not a first start
	}
	return err
}
