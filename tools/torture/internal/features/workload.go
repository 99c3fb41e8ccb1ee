package features

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// Prefix begins all keys of the workload.
const Prefix = "/f-"

const (
	short = 2 * time.Second
	long  = 24 * time.Hour

	// Each rule and bucket has this many groups of keys.
	groups, groupKeys = 6, 5
	// The ids of leases are reused. The first one is never revoked.
	firstLease, leases = 0xfea70, 8
	leasedKeys         = Prefix + "kept/leased/"
)

// The rules that Setup creates. changingRule comes and goes, and overlaps changingBucket.
var rules = []client.RetentionRule{
	{Prefix: Prefix + "kept/", Versions: 8},
	{Prefix: Prefix + "kept/0/", Versions: 3, For: long},
	{Prefix: Prefix + "aging/", Versions: 8, For: short},
	{Prefix: changingRule, Versions: 4},
}

// The buckets that Setup creates. changingBucket is deleted and created again.
var buckets = []*kvpb.BucketSetRequest{
	{Name: "f-history", Settings: &kvpb.BucketSettings{History: 8, AllowTtl: true, Config: []byte("config")}},
	{Name: "f-day", Settings: &kvpb.BucketSettings{History: 3, TtlMillis: long.Milliseconds()}},
	{Name: "f-seconds", Settings: &kvpb.BucketSettings{History: 3, TtlMillis: short.Milliseconds(), ExpiryMarkerMillis: short.Milliseconds()}},
	{Name: changingBucket, Settings: &kvpb.BucketSettings{History: 4}},
}

const (
	changingBucket = "f-changing"
	changingRule   = "/" + changingBucket + "/"
)

// Setup creates the rules and buckets, and one item of every kind that the workload leaves alone.
// It may be repeated after an error.
func Setup(ctx context.Context, c *client.Client) error {
	var errs []error
	note := func(_ any, err error) {
		if kind := api.KindOf(err); kind != api.KindLeaseExists && kind != api.KindUserExists {
			errs = append(errs, err)
		}
	}
	for _, r := range rules {
		note(nil, c.Retain(ctx, r.Prefix, r.Versions, r.For))
	}
	for _, b := range buckets {
		note(nil, c.Call(ctx, api.SubjectBucketSet, b, &kvpb.BucketResponse{}))
	}
	note(c.GrantLease(ctx, long, client.LeaseID(firstLease)))
	for range 2 {
		note(c.Put(ctx, leasedKeys+"setup", nil, client.WithLease(firstLease)))
	}
	note(c.Put(ctx, "/"+buckets[1].Name+"/setup/adopted", nil))
	note(c.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "f-setup"}), client.AddRole("f-setup")))
	return errors.Join(errs...)
}

// Expiring reports whether a key, of this or any other workload, will expire soon.
func Expiring(kv client.KeyValue) bool {
	return kv.Lease != 0 && !strings.HasPrefix(kv.Key, leasedKeys) || kv.TTL != 0 && kv.TTL < long
}

// ErrUnexpected marks an error that neither a fault nor another worker explains.
var ErrUnexpected = errors.New("unexpected error")

// Worker makes one request at a time. Several may run at once, so that purges and deletions
// meet writes.
type Worker struct {
	Client *client.Client
	Rand   *rand.Rand
}

// operations has the share of each operation, in percent.
var operations = []struct {
	share int
	do    func(Worker, context.Context) error
}{
	{22, Worker.put}, {8, Worker.putSeveral}, {6, Worker.delete}, {3, Worker.purge}, {2, Worker.changeRule},
	{38, Worker.writeEntry}, {4, Worker.purgeBucket}, {3, Worker.setBucket}, {2, Worker.deleteBucket},
	{8, Worker.useLease}, {4, Worker.changeUsers},
}

// Step performs a random operation. It returns nil also if that was refused because what it
// refers to exists already, or does not exist.
func (w Worker) Step(ctx context.Context) error {
	if w.Rand.IntN(3) == 0 {
		ctx = client.WithNote(ctx, fmt.Sprint("note ", w.Rand.Uint32()))
	}
	n, i := w.Rand.IntN(100), 0
	for ; n >= operations[i].share; i++ {
		n -= operations[i].share
	}
	switch err := operations[i].do(w, ctx); api.KindOf(err) {
	case api.KindNotFound, api.KindBucketExists, api.KindLeaseExists, api.KindLeaseNotFound,
		api.KindUserExists, api.KindUserNotFound, api.KindRoleExists, api.KindRoleNotFound:
		return nil
	case api.KindBadRequest, api.KindBadKey, api.KindDuplicateKey, api.KindUnknownOperation, api.KindPermissionDenied:
		return fmt.Errorf("%w: %w", ErrUnexpected, err)
	default:
		return err
	}
}

func pick[T any](w Worker, from ...T) T { return from[w.Rand.IntN(len(from))] }

// group returns the prefix of a random group below a prefix.
func (w Worker) group(prefix string) string { return fmt.Sprint(prefix, w.Rand.IntN(groups), "/") }

func (w Worker) key(prefix string) string { return fmt.Sprint(w.group(prefix), w.Rand.IntN(groupKeys)) }

// prefix is that of a rule or, less often, of a bucket, which adopts the keys.
func (w Worker) prefix() string {
	if w.Rand.IntN(4) == 0 {
		return "/" + pick(w, buckets...).Name + "/"
	}
	return pick(w, rules[0], rules[0], rules[2], rules[3]).Prefix
}

func (w Worker) value() []byte { return fmt.Append(nil, w.Rand.Uint64()) }
