package client

import (
	"cmp"
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// RunWhileLeader runs fn while this process leads the election of a name, and
// not otherwise: of all processes that call it one at a time is in fn. value is
// what observers see of it.
//
// fn gets the fence, for LockHeld, and a context that ends when the leadership
// is lost or ctx ends; it should return soon then. The leadership is over before
// fn's last writes are, if it does not return at once: compare the fence.
//
// What fn returns decides. nil: the work is done, and RunWhileLeader returns nil.
// ErrNotHeld, or any error after the leadership was lost: it campaigns again,
// with a new session. Another error: it resigns and returns that. Else it goes on
// until ctx ends, the client is closed, or something fails that no repetition mends.
//
// After a restore of the store, it lets the session's time to live pass before it campaigns
// again, so that the former leader has stopped: see Session.ClusterUID.
func (c *Client) RunWhileLeader(ctx context.Context, name string, value []byte, fn func(ctx context.Context, fence int64) error, opts ...SessionOption) error {
	var clusterUID string
	for pause := newBackoff(); ; {
		again, err := c.leadOnce(ctx, name, value, fn, opts, &clusterUID)
		if !again || ctx.Err() != nil || c.conn.Over() || !pause.sleep(ctx, retry.BusyPause) {
			return err
		}
	}
}

// leadOnce is one session's campaign. again: another may do better. clusterUID is the
// store of the previous campaign, and is updated for the next.
func (c *Client) leadOnce(ctx context.Context, name string, value []byte, fn func(context.Context, int64) error, opts []SessionOption, clusterUID *string) (again bool, err error) {
	s, err := c.NewSession(ctx, opts...)
	if err != nil {
		return api.KindOf(err).Retryable(), err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout)
		defer cancel()
		_ = s.Close(ctx) // the lease runs out otherwise
	}()
	if *clusterUID != "" && *clusterUID != s.ClusterUID() {
		alive, cancel := s.Context(ctx)
		defer cancel()
		if !wait.Sleep(alive, s.ttl) {
			return true, cmp.Or(ctx.Err(), s.Err())
		}
	}
	defer func() { *clusterUID = s.ClusterUID() }()
	e := NewElection(s, name)
	fence, err := e.Campaign(ctx, value)
	if err != nil {
		kind := api.KindOf(err)
		return kind.Retryable() || kind == api.KindLeaseNotFound || kind == api.KindNotHeld, err
	}
	leading, cancel := e.Context(ctx)
	defer cancel()
	err = fn(leading, fence)
	return err != nil && (e.Err() != nil || api.KindOf(err) == api.KindNotHeld), err
}
