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

// orTooOld returns err, unless err is due to a cluster version below sharingVersion. In that case it returns an unavailable error
// that says to upgrade. An old cluster shows in two ways: an old node refuses the request's subject or fields, and an old leader
// does not subscribe to the subject, which looks like no_leader.
func (c *Client) orTooOld(ctx context.Context, err error, what string) error {
	if err == nil {
		return nil
	}
	// If the deadline ended an attempt, the error is a timeout that only quotes no_leader as its cause.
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
