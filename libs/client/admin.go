package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// statusPatience bounds the wait for each node in StatusAll: one that is down
// does not answer at all.
const statusPatience = time.Second

// defragmentPause is between two questions whether a node is done.
const defragmentPause = 100 * time.Millisecond

// Compact forgets what only reads below a revision can see. With physical it
// returns when the space can be used again. The revision compacted to is
// returned. DefaultTimeout does not end the wait for the space while the cluster serves requests.
func (c *Client) Compact(ctx context.Context, revision int64, physical bool) (int64, error) {
	var resp kvpb.CompactResponse
	for id := nuid.Next(); ; {
		_, err := c.call(ctx, api.SubjectCompact, id, &kvpb.CompactRequest{Revision: revision, Physical: physical}, &resp)
		if !physical || api.KindOf(err) != api.KindTimeout || !c.conn.UsesDefaultTimeout(ctx) || !c.hasCompacted(ctx, revision) {
			return resp.GetCompacted(), err
		}
	}
}

// hasCompacted reports whether the cluster serves requests, and has applied a compaction to revision.
func (c *Client) hasCompacted(ctx context.Context, revision int64) bool {
	status, err := c.Status(ctx)
	return err == nil && status.GetReady() && status.GetCompacted() >= revision
}

// MoveLeader has the leader hand over to the node of that name, and returns when
// that one leads. The error is ErrNotFound for one that is no member.
func (c *Client) MoveLeader(ctx context.Context, node string) error {
	return c.Call(ctx, api.SubjectMoveLeader, &kvpb.MoveLeaderRequest{To: node}, new(kvpb.MoveLeaderResponse))
}

// Defragment has the node of that name give back the disk space that deletes and
// compactions have freed, and returns when it has, with the size of its state. That can
// take minutes; the node goes on if ctx ends before.
func (c *Client) Defragment(ctx context.Context, node string) (stateBytes uint64, err error) {
	if err := api.CheckNodeName(node); err != nil {
		return 0, err
	}
	var resp kvpb.DefragmentResponse
	for pause := newBackoff(); ; pause.sleep(ctx, defragmentPause) {
		if err := c.Call(ctx, api.SubjectDefragment+node, &kvpb.DefragmentRequest{UpTo: resp.UpTo}, &resp); err != nil || resp.UpTo == 0 {
			return resp.StateBytes, err
		}
	}
}

// Status is what one node knows of itself and of the others, whichever answers.
func (c *Client) Status(ctx context.Context) (*kvpb.StatusResponse, error) {
	return c.status(ctx, api.SubjectStatus)
}

// StatusOf is the status that the node of that name gives.
func (c *Client) StatusOf(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
	if err := api.CheckNodeName(node); err != nil {
		return nil, err
	}
	return c.status(ctx, api.SubjectStatus+"."+node)
}

func (c *Client) status(ctx context.Context, subject string) (*kvpb.StatusResponse, error) {
	var resp kvpb.StatusResponse
	if err := c.Call(ctx, subject, &kvpb.StatusRequest{}, &resp); err != nil {
		return nil, err
	}
	return &resp, nil
}

// NodeStatus is one node's own status, or why it gave none.
type NodeStatus struct {
	Member *Member
	Status *kvpb.StatusResponse // nil if Err is not
	Err    error
}

// StatusAll asks every member that the first answering node knows, at the same
// time; one that does not answer within a second has an error. Places that are kept for
// nodes are left out.
func (c *Client) StatusAll(ctx context.Context) ([]NodeStatus, error) {
	first, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	members := slices.DeleteFunc(first.GetMembers(), func(m *Member) bool { return m.GetName() == "" })
	list := make([]NodeStatus, len(members))
	var wait sync.WaitGroup
	for i, m := range members {
		wait.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, statusPatience+2*c.conn.RoundTrip())
			defer cancel()
			list[i].Member = m
			list[i].Status, list[i].Err = c.StatusOf(ctx, m.GetName())
		})
	}
	wait.Wait()
	return list, nil
}
