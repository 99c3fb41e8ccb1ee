package features

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func (w Worker) put(ctx context.Context) error {
	var opts []client.WriteOption
	if w.Rand.IntN(4) == 0 {
		opts = append(opts, client.WithTTL(pick(w, short, long)))
	}
	_, err := w.Client.Put(ctx, w.key(w.prefix()), w.value(), opts...)
	return err
}

// putSeveral writes the keys of a group in one revision, and not in the order of their names.
func (w Worker) putSeveral(ctx context.Context) error {
	group := w.group(w.prefix())
	var ops []client.Op
	for _, i := range w.Rand.Perm(groupKeys) {
		ops = append(ops, client.Put(fmt.Sprint(group, i), w.value()))
	}
	_, err := w.Client.Txn().Then(ops...).Commit(ctx)
	return err
}

// span is a key or a group.
func (w Worker) span() client.Span {
	return pick(w, client.Key(w.key(w.prefix())), client.Prefix(w.group(w.prefix())))
}

func (w Worker) delete(ctx context.Context) error {
	_, err := w.Client.DeleteRange(ctx, w.span())
	return err
}

func (w Worker) purge(ctx context.Context) error {
	_, err := w.Client.Purge(ctx, w.span())
	return err
}

func (w Worker) changeRule(ctx context.Context) error {
	if w.Rand.IntN(4) == 0 {
		return w.Client.RemoveRetention(ctx, changingRule)
	}
	return w.Client.Retain(ctx, changingRule, 1+w.Rand.Int64N(6), pick(w, 0, short, long))
}

func (w Worker) writeEntry(ctx context.Context) error {
	b := pick(w, buckets...)
	req := &kvpb.BucketWriteRequest{Key: []byte(w.key("/" + b.Name + "/"))}
	if w.Rand.IntN(4) == 0 {
		req.Operation = pick(w, kvpb.BucketWriteRequest_DELETE, kvpb.BucketWriteRequest_PURGE)
	} else {
		req.Value = w.value()
	}
	if b.Settings.AllowTtl && req.Operation != kvpb.BucketWriteRequest_DELETE {
		req.TtlMillis = pick(w, 0, 0, short, long).Milliseconds()
	}
	return w.Client.Call(ctx, api.SubjectBucketWrite, req, &kvpb.BucketWriteResponse{})
}

func (w Worker) purgeBucket(ctx context.Context) error {
	name := pick(w, buckets...).Name
	req := &kvpb.BucketPurgeRequest{Bucket: name, Filter: []byte(w.group("/"+name+"/") + ">"), Keep: w.Rand.Int64N(3)}
	return w.Client.Call(ctx, api.SubjectBucketPurge, req, &kvpb.BucketPurgeResponse{}) // a group fits in one step
}

func (w Worker) setBucket(ctx context.Context) error {
	req := &kvpb.BucketSetRequest{Name: changingBucket, Settings: &kvpb.BucketSettings{History: 1 + w.Rand.Int64N(6)}, Update: w.Rand.IntN(3) == 0}
	return w.Client.Call(ctx, api.SubjectBucketSet, req, &kvpb.BucketResponse{})
}

// deleteBucket deletes changingBucket, and creates it again at once or leaves that to setBucket.
func (w Worker) deleteBucket(ctx context.Context) error {
	for req := (&kvpb.BucketDeleteRequest{Bucket: changingBucket}); ; {
		var resp kvpb.BucketPurgeResponse
		if err := w.Client.Call(ctx, api.SubjectBucketDelete, req, &resp); err != nil {
			return err
		}
		req.From = resp.Next
		if len(req.From) == 0 {
			return w.setBucket(ctx)
		}
	}
}

// useLease revokes a lease, or attaches a key to it. An id that is granted again has another TTL.
func (w Worker) useLease(ctx context.Context) error {
	id := firstLease + 1 + w.Rand.Int64N(leases)
	if w.Rand.IntN(4) == 0 {
		_, err := w.Client.RevokeLease(ctx, id)
		return err
	}
	_, err := w.Client.GrantLease(ctx, long-time.Duration(w.Rand.IntN(1000))*time.Second, client.LeaseID(id))
	if err == nil || api.KindOf(err) == api.KindLeaseExists {
		_, err = w.Client.Put(ctx, w.key(leasedKeys), w.value(), client.WithLease(id))
	}
	return err
}

// changeUsers works whether or not authentication is enabled.
func (w Worker) changeUsers(ctx context.Context) error {
	user, role := fmt.Sprint("f-user-", w.Rand.IntN(3)), fmt.Sprint("f-role-", w.Rand.IntN(3))
	grant := client.GrantSpan(role, pick(w, client.MayRead, client.MayReadWrite), w.span())
	_, err := w.Client.ChangeUsers(ctx, pick(w,
		[]*client.AuthChange{client.AddUser(&client.Login{Name: user})},
		[]*client.AuthChange{client.AddRole(role), grant},
		[]*client.AuthChange{client.GrantRole(user, role), grant},
		[]*client.AuthChange{pick(w, client.DeleteUser(user), client.DeleteRole(role))},
	)...)
	return err
}
