package client

import (
	"context"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

const (
	// sharingVersion is the cluster version that adds quotas, limits of users and the requests about clients.
	sharingVersion = 6
	// versionTimeout bounds the request for the cluster version.
	versionTimeout = time.Second
)

// orTooOld returns err, or unavailable if the cause is a node from before sharingVersion. Such a node
// refuses the request's subject or fields, and as the leader does not subscribe to it.
func (c *Client) orTooOld(ctx context.Context, err error, what string) error {
	if err == nil {
		return nil
	}
	// The deadline can end an attempt, and no_leader is then only the cause of a timeout.
	noLeader := strings.Contains(err.Error(), string(api.KindNoLeader))
	if k := api.KindOf(err); !noLeader && k != api.KindBadRequest && k != api.KindUnknownOperation {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), versionTimeout+2*c.conn.RoundTrip()) // retries may have used up ctx
	defer cancel()
	if s, failed := c.Status(ctx); failed != nil || s.Leader == "" || s.ClusterVersion >= sharingVersion {
		return err
	}
	return api.Errorf(api.KindUnavailable, "%s needs cluster version %d: upgrade all nodes", what, sharingVersion)
}
