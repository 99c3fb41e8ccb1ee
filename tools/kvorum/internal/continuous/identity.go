package continuous

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// errOldVersion delays the backup until the cluster has a UID and a journal with leases. A new cluster has them shortly after its
// start, and an upgraded one when all its members run.
var errOldVersion error = api.Errorf(api.KindUnavailable, "a continuous backup needs a newer cluster version: start all nodes with this release")

// errOldChain refuses to continue a backup that cannot be told from that of another cluster, or that lacks changes of leases.
var errOldChain = errors.New("the backup was recorded at a cluster version below 4, and cannot be continued: use a new directory; this one can still be restored")

func errOtherCluster(format string, args ...any) error {
	return fmt.Errorf("the backup belongs to another cluster, or this cluster has since been restored (%s): check --server, or use a new directory", fmt.Sprintf(format, args...))
}

// checkUID refuses a reply from another cluster. The client reconnects by itself, possibly
// to a different cluster at the same address, so every reply is checked.
func (r *recorder) checkUID(uid string) error {
	switch uid {
	case r.uid:
		return nil
	case "":
		// A lagging node may not have applied the upgrade yet; identify asks linearizably.
		return api.Errorf(api.KindUnavailable, "a node reports no cluster UID")
	}
	return errOtherCluster("its UID is %s, the cluster's %s", r.uid, uid)
}

// identify fails unless the backup is empty or belongs to the cluster. It sets r.uid and r.identifiedAt.
//
// The cluster's id is not enough, because clusters with the same node names share an id, and a restore keeps it. The cluster UID
// tells such clusters apart.
func (r *recorder) identify(ctx context.Context) error {
	cluster, err := r.askAnyCluster(ctx, &kvpb.BackupRequest{WithoutKeys: true})
	if err != nil {
		return err
	}
	last := r.dest.Last()
	switch {
	case !cluster.LeasesJournaled:
		return errOldVersion
	case last == nil: // an empty backup takes any cluster
	case last.ClusterUid == "" || !last.LeasesJournaled:
		return errOldChain
	case cluster.ClusterId != last.ClusterId:
		return errOtherCluster("its id is %016x, the cluster's %016x", last.ClusterId, cluster.ClusterId)
	case cluster.ClusterUid != last.ClusterUid:
		return errOtherCluster("its UID is %s, the cluster's %s", last.ClusterUid, cluster.ClusterUid)
	case cluster.Revision < last.Revision:
		return errOtherCluster("it ends at revision %d, the cluster is at %d", last.Revision, cluster.Revision)
	}
	r.uid, r.identifiedAt = cluster.ClusterUid, cluster.Revision
	return nil
}
