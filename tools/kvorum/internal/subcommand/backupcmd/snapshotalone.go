package backupcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// backupOfOne returns the request for a backup of the connected node's data, without a quorum. It fails if another reachable node
// has newer data. Unreachable nodes may have had newer data too, which cannot be checked.
func backupOfOne(ctx context.Context, c *client.Client) (*kvpb.BackupRequest, error) {
	all, err := c.StatusAll(ctx)
	if err != nil {
		return nil, err
	}
	var here, newest *kvpb.StatusResponse
	for _, n := range all {
		if n.Err != nil || n.Status.GetState() == api.StateDamaged || n.Status.GetState() == api.StateRebuilding {
			continue
		}
		if n.Status.GetNode() == c.Conn().ConnectedServerName() {
			here = n.Status
		}
		if newest == nil || n.Status.GetAppliedIndex() > newest.GetAppliedIndex() {
			newest = n.Status
		}
	}
	switch {
	case newest == nil:
		return nil, errors.New("no reachable node has intact data: see `kvorum status`")
	case here.GetAppliedIndex() < newest.GetAppliedIndex():
		return nil, fmt.Errorf("%s has newer data than %s: connect to it with --server", newest.GetNode(), c.Conn().ConnectedServerName())
	}
	return &kvpb.BackupRequest{Revision: here.GetRevision()}, nil
}

// explainSave adds a hint about --serializable to an error that may mean a lost quorum.
func explainSave(err error) error {
	if k := api.KindOf(err); k != api.KindNoLeader && k != api.KindTimeout {
		return err
	}
	return fmt.Errorf("%w; if a majority of the nodes is permanently lost, --serializable backs up a surviving node", err)
}
