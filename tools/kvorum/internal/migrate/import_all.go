package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Account is a JetStream account whose buckets are imported.
type Account struct {
	Conn    *nats.Conn
	Domain  string        // may be empty
	Timeout time.Duration // as for OpenImportSource
}

// ImportOutcome is the import of one bucket. Its ImportResult has the bucket's name, also after a failure.
type ImportOutcome struct {
	ImportResult
	Err error

	source *ImportSource // the source bucket as it was before the last copy
}

// RunAll imports the account's buckets one after the other. It continues after a bucket fails, unless Kvorum or the source is
// unreachable. Afterwards it checks all source buckets for changes. With ImportOptions.UntilIdle it imports changed and new buckets
// again, until no bucket has had a write for that long.
//
// options returns the ImportOptions for a bucket or, for the name "", for the whole run.
func (a Account) RunAll(ctx context.Context, c *client.Client, options func(bucket string) ImportOptions) ([]*ImportOutcome, error) {
	due, others, err := a.list(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(due) == 0:
		return nil, errors.New("the source has no buckets: check the account and the domain")
	case others > 0:
		options("").Warn(fmt.Sprintf("streams and object stores are not imported; the source has %d", others))
	}
	var all []*ImportOutcome
	for idle := options("").UntilIdle; ; {
		for _, bucket := range due {
			out := outcomeOf(&all, bucket)
			a.run(ctx, c, out, options(bucket))
			if ctx.Err() != nil {
				return all, context.Cause(ctx)
			}
			if out.Err == nil {
				continue
			}
			if err := a.outage(ctx, out.Err); err != nil {
				return all, fmt.Errorf("bucket %s: %w", bucket, err)
			}
			if idle > 0 { // warn now, because the run may last until it is interrupted
				options(bucket).Warn(fmt.Sprintf("%v; the import continues without this bucket", out.Err))
			}
		}
		if !wait.Sleep(ctx, idle) {
			return all, context.Cause(ctx)
		}
		if due, err = a.changed(ctx, &all); err != nil || len(due) == 0 {
			return all, err
		}
		if idle == 0 {
			for _, out := range all {
				if out.source == nil && out.Err == nil {
					out.Err = errors.New("it was created during the import: run the command again")
				}
			}
			return all, nil
		}
	}
}

// outage returns an error if, after the failure of one bucket, Kvorum or the source is unreachable.
// Each of the other buckets would then wait for its own timeout.
func (a Account) outage(ctx context.Context, failure error) error {
	switch api.KindOf(failure) {
	case api.KindUnavailable, api.KindNoLeader, api.KindTimeout:
		return failure
	case "":
		_, _, err := a.list(ctx)
		return err
	default:
		return nil
	}
}

func outcomeOf(all *[]*ImportOutcome, bucket string) *ImportOutcome {
	i := slices.IndexFunc(*all, func(o *ImportOutcome) bool { return o.Bucket == bucket })
	if i < 0 {
		i, *all = len(*all), append(*all, &ImportOutcome{Bucket: bucket})
	}
	return (*all)[i]
}

// run imports a bucket, and adds to the counts of earlier runs.
func (a Account) run(ctx context.Context, c *client.Client, out *ImportOutcome, o ImportOptions) {
	o.UntilIdle = 0
	repeated := out.source != nil
	if out.source, out.Err = OpenImportSource(ctx, a.Conn, a.Domain, out.Bucket, a.Timeout); out.Err != nil {
		return
	}
	earlier := out.ImportResult
	out.ImportResult, out.Err = Import(ctx, out.source, c, o)
	out.Bucket = earlier.Bucket
	out.Copied += earlier.Copied
	out.Deleted += earlier.Deleted
	if repeated {
		out.Present = earlier.Present
	}
}

// changed returns the buckets that were written to or created since their import began, except failed ones.
func (a Account) changed(ctx context.Context, all *[]*ImportOutcome) (due []string, err error) {
	buckets, _, err := a.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, bucket := range buckets {
		outcomeOf(all, bucket)
	}
	for _, out := range *all {
		switch {
		case out.Err != nil:
			continue
		case out.source == nil:
			out.Changed = true
		default:
			out.Changed, out.Err = out.source.changed(ctx)
		}
		if out.Changed {
			due = append(due, out.Bucket)
		}
	}
	return due, nil
}

// list returns the sorted names of the buckets, and the number of other streams.
func (a Account) list(ctx context.Context) (buckets []string, others int, err error) {
	s, err := newImportSource(a.Conn, a.Domain, "", a.Timeout)
	if err != nil {
		return nil, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	names := s.js.StreamNames(ctx) // unlike ListStreams, this includes offline streams
	for stream := range names.Name() {
		if bucket, ok := keymap.BucketOfStream(stream); ok {
			buckets = append(buckets, bucket)
		} else {
			others++
		}
	}
	switch err := names.Err(); {
	case errors.Is(err, nats.ErrNoResponders):
		return nil, 0, errNoJetStream
	case err != nil:
		return nil, 0, s.failure(err)
	}
	slices.Sort(buckets)
	return slices.Compact(buckets), others, nil
}
