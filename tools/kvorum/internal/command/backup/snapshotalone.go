package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// backupOfOne asks for what the node that is connected to has. Nobody can tell whether the
// others had more; but of those that are left, none may.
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

// explainSave tells those who have lost a quorum how to save what there is.
func explainSave(err error) error {
	if k := api.KindOf(err); k != api.KindNoLeader && k != api.KindTimeout {
		return err
	}
	return fmt.Errorf("%w; if a majority of the nodes is permanently lost, --serializable backs up a surviving node", err)
}
