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

// errNewUID ends a run when the cluster reports a UID for the first time, as after an upgrade.
var errNewUID = errors.New("the cluster has a UID now")

// errNoUID delays an encrypted backup, of which no sample could be compared with the cluster. A new
// cluster gets its UID shortly after its start.
var errNoUID error = api.Errorf(api.KindUnavailable, "an encrypted continuous backup requires cluster version 2: finish the upgrade of all nodes")

func errOtherCluster(format string, args ...any) error {
	return fmt.Errorf("the backup belongs to another cluster, or this cluster has since been restored (%s): check --server, or use a new directory", fmt.Sprintf(format, args...))
}

// checkUID refuses a reply from another cluster. The client reconnects by itself, possibly
// to a different cluster at the same address, so every reply is checked.
func (f *following) checkUID(uid string) error {
	switch {
	case uid == f.uid:
		return nil
	case f.uid == "":
		return errNewUID
	case uid == "":
		// A lagging node may not have applied the upgrade yet; identify asks linearizably.
		return api.Errorf(api.KindUnavailable, "a node reports no cluster UID")
	}
	return errOtherCluster("its UID is %s, the cluster's %s", f.uid, uid)
}

// identify makes sure that the cluster is the one that the directory holds, and sets f.uid.
func (f *following) identify(ctx context.Context) error {
	now, err := f.merged(ctx, &kvpb.BackupRequest{WithoutKeys: true})
	if err != nil {
		return err
	}
	switch was := f.dir.Last(); {
	case now.ClusterUid == "" && len(f.Recipients) > 0 && was.GetClusterUid() == "":
		return errNoUID
	case was == nil:
	case now.ClusterId != was.ClusterId:
		return errOtherCluster("its id is %016x, the cluster's %016x", was.ClusterId, now.ClusterId)
	case was.ClusterUid != "" && now.ClusterUid != was.ClusterUid:
		return errOtherCluster("its UID is %s, the cluster's %s", was.ClusterUid, cmp.Or(now.ClusterUid, "not set"))
	case now.Revision < was.Revision:
		return errOtherCluster("it ends at revision %d, the cluster is at %d", was.Revision, now.Revision)
	case was.ClusterUid == "":
		if err := f.compareSample(ctx); err != nil {
			return err
		}
	}
	f.uid, f.identifiedAt = now.ClusterUid, now.Revision
	return nil
}

// compareSample identifies the cluster of a backup without a UID by its contents: keys at
// the backup's last revision must match.
func (f *following) compareSample(ctx context.Context) error {
	sample, err := recentKeys(ctx, f.path)
	if err != nil {
		return err
	}
	revision := f.dir.Last().Revision
	for _, key := range slices.Sorted(maps.Keys(sample)) {
		var resp kvpb.RangeResponse
		err := f.client.Call(ctx, api.SubjectRange, &kvpb.RangeRequest{Key: []byte(key), Revision: revision}, &resp)
		if errors.Is(err, client.ErrCompacted) {
			f.gap = true // nothing can be compared, so nothing is appended
			return nil
		} else if err != nil {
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

// recentKeys returns the most recently written keys that exist at the end of a backup.
func recentKeys(ctx context.Context, path string) (map[string]*kvpb.KeyValue, error) {
	sample := map[string]*kvpb.KeyValue{}
	var floor int64 // older versions are not recent enough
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
