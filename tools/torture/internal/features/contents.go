package features

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// kinds are the kinds of items, in the order in which they are reported.
var kinds = []string{"key", "lease", "rule", "version", "bucket", "entry", "user", "role", "authentication"}

// Contents has every item that a restore preserves, by kind and name.
type Contents map[item]proto.Message

type item struct{ kind, name string }

// Read reads a store with ordinary requests, which share no code with backups. Its history
// must be compacted, so that only current and retained versions are left.
func Read(ctx context.Context, c *client.Client) (Contents, error) {
	all := Contents{}
	for _, read := range []func(context.Context, *client.Client) error{all.readKeys, all.readLeases, all.readRetained, all.readBuckets, all.readUsers} {
		if err := read(ctx, c); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (all Contents) readKeys(ctx context.Context, c *client.Client) error {
	for kv, err := range c.List(ctx, client.All()) {
		if err != nil {
			return err
		}
		all[item{"key", kv.Key}] = kv.Proto()
	}
	return nil
}

func (all Contents) readLeases(ctx context.Context, c *client.Client) error {
	for id, err := range c.Leases(ctx) {
		if err != nil {
			return err
		}
		lease := &kvpb.LeaseInfoResponse{}
		if err := c.Call(ctx, api.SubjectLeaseInfo, &kvpb.LeaseInfoRequest{Id: id, Keys: true}, lease); err != nil {
			return err
		}
		lease.Revision, lease.LeftMillis = 0, 0 // a restore raises the one and restarts the other
		all[item{"lease", fmt.Sprintf("%x", id)}] = lease
	}
	return nil
}

func (all Contents) readRetained(ctx context.Context, c *client.Client) error {
	rules, err := c.RetentionRules(ctx)
	if err != nil {
		return err
	}
	for _, r := range rules {
		all[item{"rule", fmt.Sprintf("%s, bucket: %v", r.Prefix, r.Bucket)}] = r.Proto()
	}
	for req := (&kvpb.VersionsRequest{Key: []byte("/"), RangeEnd: []byte{0}}); ; {
		var page kvpb.VersionsResponse
		if err := c.Call(ctx, api.SubjectVersions, req, &page); err != nil {
			return err
		}
		for _, e := range page.Events {
			all[item{"version", nameOf(e)}], req.Before = e, positionOf(e)
		}
		if !page.More {
			return nil
		}
	}
}

func (all Contents) readBuckets(ctx context.Context, c *client.Client) error {
	var list kvpb.BucketListResponse
	if err := c.Call(ctx, api.SubjectBucketList, &kvpb.BucketListRequest{}, &list); err != nil {
		return err
	}
	for _, b := range list.Buckets {
		all[item{"bucket", b.Name}] = b
		for req, more := (&kvpb.BucketEntriesRequest{Bucket: b.Name}), true; more; {
			var page kvpb.BucketEntriesResponse
			if err := c.Call(ctx, api.SubjectBucketEntries, req, &page); err != nil {
				return err
			}
			for _, e := range page.Entries {
				all[item{"entry", nameOf(e.Event)}], req.After = e, positionOf(e.Event)
			}
			req.Revision, more = page.Revision, page.More
		}
	}
	return nil
}

func (all Contents) readUsers(ctx context.Context, c *client.Client) error {
	list, err := c.Users(ctx)
	if err != nil {
		return err
	}
	for _, u := range list.Users {
		all[item{"user", u.Name}] = u
	}
	for _, r := range list.Roles {
		all[item{"role", r.Name}] = r
	}
	status, err := c.AuthStatus(ctx)
	all[item{"authentication", "status"}] = &kvpb.AuthStatusResponse{Enabled: status.GetEnabled()}
	return err
}

func nameOf(e *kvpb.Event) string { return fmt.Sprintf("%s@%d", e.Kv.Key, e.Kv.ModRevision) }

func positionOf(e *kvpb.Event) *kvpb.Position {
	return &kvpb.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}
}

// names returns those of one kind, sorted.
func (all Contents) names(kind string) (names []string) {
	for i := range all {
		if i.kind == kind {
			names = append(names, i.name)
		}
	}
	slices.Sort(names)
	return names
}

// String counts the items of each kind.
func (all Contents) String() string {
	var counts []string
	for _, kind := range kinds {
		counts = append(counts, fmt.Sprint(kind, " ", len(all.names(kind))))
	}
	return strings.Join(counts, ", ")
}

// shownMax is how many differences of each kind Compare describes.
const shownMax = 3

// Compare fails if the restored contents differ from the cluster's, if the cluster has nothing
// of some kind to compare, or if it has a key of a bucket that is gone.
func Compare(cluster, restored Contents) error {
	both := maps.Clone(cluster)
	maps.Copy(both, restored)
	var errs []error
	for _, kind := range kinds {
		if len(cluster.names(kind)) == 0 {
			errs = append(errs, fmt.Errorf("the cluster has no %s", kind))
		}
		differing := slices.DeleteFunc(both.names(kind), func(name string) bool {
			return proto.Equal(cluster[item{kind, name}], restored[item{kind, name}])
		})
		for i, name := range differing[:min(len(differing), shownMax)] {
			errs = append(errs, fmt.Errorf("%s %q differs (%d of %d):\n   cluster: %.1000s\n  restored: %.1000s",
				kind, name, i+1, len(differing), fmt.Sprint(cluster[item{kind, name}]), fmt.Sprint(restored[item{kind, name}])))
		}
	}
	for _, key := range cluster.names("key") {
		bucket, _, _ := strings.Cut(key[1:], "/")
		if cluster[item{"key", key}].(*kvpb.KeyValue).BucketOwned && cluster[item{"bucket", bucket}] == nil {
			errs = append(errs, fmt.Errorf("the key %q has outlived its bucket", key))
		}
	}
	return errors.Join(errs...)
}
