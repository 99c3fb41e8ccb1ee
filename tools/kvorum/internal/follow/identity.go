package follow

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// sampleKeys is how many keys of a backup without a cluster UID are compared with the cluster.
const sampleKeys = 64

// errNewUID ends an attempt when the cluster reports a UID for the first time, as after an upgrade.
var errNewUID = errors.New("the cluster has a UID now")

// errNoUID delays an encrypted backup until the cluster has a UID, which a new cluster gets shortly after its start. Without a
// UID, a restarted backup would have to identify the cluster by a sample of the backup's keys, which it cannot decrypt.
var errNoUID error = api.Errorf(api.KindUnavailable, "an encrypted continuous backup requires cluster version 2: finish the upgrade of all nodes")

func errOtherCluster(format string, args ...any) error {
	return fmt.Errorf("the backup belongs to another cluster, or this cluster has since been restored (%s): check --server, or use a new directory", fmt.Sprintf(format, args...))
}

// checkUID refuses a reply from another cluster. The client reconnects by itself, possibly
// to a different cluster at the same address, so every reply is checked.
func (r *recorder) checkUID(uid string) error {
	switch {
	case uid == r.uid:
		return nil
	case r.uid == "":
		return errNewUID
	case uid == "":
		// A lagging node may not have applied the upgrade yet; identify asks linearizably.
		return api.Errorf(api.KindUnavailable, "a node reports no cluster UID")
	}
	return errOtherCluster("its UID is %s, the cluster's %s", r.uid, uid)
}

// identify fails unless the backup is empty or belongs to the cluster. It sets r.uid and r.identifiedAt.
//
// The cluster's id is not enough, because clusters with the same node names share an id, and a restore keeps it. The cluster UID
// tells such clusters apart. If the backup began before the cluster had a UID, a sample of its keys is compared with the cluster.
func (r *recorder) identify(ctx context.Context) error {
	cluster, err := r.askAnyCluster(ctx, &kvpb.BackupRequest{WithoutKeys: true})
	if err != nil {
		return err
	}
	last := r.dest.Last()
	switch {
	case cluster.ClusterUid == "" && len(r.Recipients) > 0 && last.GetClusterUid() == "":
		return errNoUID
	case last == nil: // an empty backup takes any cluster
	case cluster.ClusterId != last.ClusterId:
		return errOtherCluster("its id is %016x, the cluster's %016x", last.ClusterId, cluster.ClusterId)
	case last.ClusterUid != "" && cluster.ClusterUid != last.ClusterUid:
		return errOtherCluster("its UID is %s, the cluster's %s", last.ClusterUid, cmp.Or(cluster.ClusterUid, "not set"))
	case cluster.Revision < last.Revision:
		return errOtherCluster("it ends at revision %d, the cluster is at %d", last.Revision, cluster.Revision)
	case last.ClusterUid == "":
		if err := r.compareSample(ctx); err != nil {
			return err
		}
	}
	r.uid, r.identifiedAt = cluster.ClusterUid, cluster.Revision
	return nil
}

// compareSample identifies the cluster of a backup without a UID by its contents: keys at
// the backup's last revision must match.
func (r *recorder) compareSample(ctx context.Context) error {
	sample, err := recentKeys(ctx, r.path)
	if err != nil {
		return err
	}
	revision := r.dest.Last().Revision
	for _, key := range slices.Sorted(maps.Keys(sample)) {
		var resp kvpb.RangeResponse
		err := r.cluster.Call(ctx, api.SubjectRange, &kvpb.RangeRequest{Key: []byte(key), Revision: revision}, &resp)
		if errors.Is(err, client.ErrCompacted) {
			r.gap = true // nothing can be compared, so start a new base instead of appending
			return nil
		}
		if err != nil {
			return err
		}
		if len(resp.Kvs) != 1 || !sameVersion(resp.Kvs[0], sample[key]) {
			return errOtherCluster("the key %q differs at revision %d", key, revision)
		}
	}
	return nil
}

func sameVersion(a, b *kvpb.KeyValue) bool {
	return a.CreateRevision == b.CreateRevision && a.ModRevision == b.ModRevision && a.Version == b.Version && bytes.Equal(a.Value, b.Value)
}

// recentKeys returns up to sampleKeys of the most recently written keys that exist at the end of a backup.
func recentKeys(ctx context.Context, path string) (map[string]*kvpb.KeyValue, error) {
	sample := map[string]*kvpb.KeyValue{}
	var floor int64 // the newest revision that was evicted from the sample
	add := func(kv *kvpb.KeyValue) {
		if kv.ModRevision <= floor {
			return
		}
		sample[string(kv.Key)] = kv
		if len(sample) > sampleKeys {
			oldest := slices.MinFunc(slices.Collect(maps.Values(sample)), func(a, b *kvpb.KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) })
			delete(sample, string(oldest.Key))
			floor = oldest.ModRevision
		}
	}
	return sample, backups.EachPage(ctx, path, nil, func(p *kvpb.BackupPage) error {
		for _, kv := range p.Kvs {
			add(kv)
		}
		return deleterun.Each(p.Events, func(e *kvpb.Event) error {
			delete(sample, string(e.Kv.GetKey()))
			if e.Type == kvpb.Event_PUT && e.Kv != nil {
				add(e.Kv)
			}
			return nil
		})
	})
}
