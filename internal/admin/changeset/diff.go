package changeset

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/kvorum/kvorum/libs/client"
)

// Filter reports whether a diff leaves out a key, given the key's versions at the two compared moments. A version is nil if the
// key did not exist.
type Filter func(versions ...*client.KeyValue) bool

// SkipEphemeral returns a filter that leaves out and counts the keys that exist only with a lease or TTL, such as locks and
// heartbeats, unless include is set. A permanent key that was overridden with a lease or TTL is a change like any other.
func SkipEphemeral(include bool, skipped *int) Filter {
	return func(versions ...*client.KeyValue) bool {
		if include || slices.ContainsFunc(versions, func(kv *client.KeyValue) bool { return kv != nil && !kv.Ephemeral() }) {
			return false
		}
		*skipped++
		return true
	}
}

// OnlyDeleted extends the filter of a revert so that it leaves out all keys that exist now.
func (f Filter) OnlyDeleted() Filter {
	return func(versions ...*client.KeyValue) bool { return versions[0] != nil || f(versions...) }
}

// Diff yields the keys of a span that differ between two moments, in order. Like Revert and Undo, it warns of a key whose
// value at one of the moments was purged, and leaves it out.
func Diff(ctx context.Context, c *client.Client, span client.Span, from, to client.Moment, skip Filter, warn Warn) iter.Seq2[Change, error] {
	return diff(pairs(ctx, c, span, from, to), skip, warn, func(d Change) (bool, error) { return !same(d), nil })
}

// Warn receives a warning about a key, as full sentences. A nil Warn discards it.
type Warn func(warning string)

func (w Warn) printf(format string, args ...any) {
	if w != nil {
		w(fmt.Sprintf(format, args...))
	}
}

// restoringDiff is like Diff, for a caller that will write the changes. It also yields a key that differs only in the KeyValue
// API's setting "Nats-TTL: never".
func restoringDiff(ctx context.Context, c *client.Client, span client.Span, from, to client.Moment, skip Filter, warn Warn) iter.Seq2[Change, error] {
	return diff(pairs(ctx, c, span, from, to), skip, warn, needsRestoring(ctx, c, to, warn))
}

// needsRestoring returns the comparison of restoringDiff.
func needsRestoring(ctx context.Context, c *client.Client, to client.Moment, warn Warn) func(Change) (bool, error) {
	return func(d Change) (bool, error) {
		if d.From == nil || d.To == nil {
			return true, nil
		}
		err := keepNeverExpiry(ctx, c, d, to, warn)
		rewritten := d.From.ModRevision != d.To.ModRevision // one version has one setting, even if a retained copy lacks it
		return !same(d) || (rewritten && d.From.NeverExpires != d.To.NeverExpires), err
	}
}

// keepNeverExpiry sets d.To.NeverExpires if the key has that setting, and its version at the moment to may have had it. Versions
// that a retention rule has kept from before the compacted revision do not record the setting.
func keepNeverExpiry(ctx context.Context, c *client.Client, d Change, to client.Moment, warn Warn) error {
	if !d.From.NeverExpires || d.To.NeverExpires || d.To.Ephemeral() {
		return nil
	}
	if d.From.ModRevision != d.To.ModRevision {
		_, err := c.Range(ctx, client.Key(d.Key()), client.AtRevision(cmp.Or(to.Revision, d.To.ModRevision)), client.CountOnly())
		if !errors.Is(err, client.ErrCompacted) {
			return err
		}
		warn.printf(`%q keeps "Nats-TTL: never", because its earlier version does not record whether it had that setting.`, d.Key())
	}
	d.To.NeverExpires = true
	return nil
}

// diff yields the pairs of versions for which differs is true.
func diff(pairs iter.Seq2[Change, error], skip Filter, warn Warn, differs func(Change) (bool, error)) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for d, err := range pairs {
			if d.purged {
				if unchanged := d.From != nil && d.To != nil && d.From.ModRevision == d.To.ModRevision; !unchanged && !skip(d.From, d.To) {
					warn.printf("%q is left out, because its earlier value was purged.", d.Key())
				}
				continue
			}
			var changed bool
			if err == nil {
				changed, err = differs(d)
			}
			if err != nil {
				yield(Change{}, err)
				return
			}
			if changed && !skip(d.From, d.To) && !yield(d, nil) {
				return
			}
		}
	}
}

func same(d Change) bool {
	return d.From != nil && d.To != nil && bytes.Equal(d.From.Value, d.To.Value) && d.From.Lease == d.To.Lease && d.From.TTL == d.To.TTL
}

// Revert yields the changes that take a span of keys from its state at revision now back to its state at moment then. If a key's
// earlier version had a lease that has since ended, the key is not restored, and is deleted if it exists.
func Revert(ctx context.Context, c *client.Client, span client.Span, now int64, then client.Moment, skip Filter, warn Warn) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		leases := leaseCache{}
		for d, err := range restoringDiff(ctx, c, span, client.Moment{Revision: now}, then, skip, warn) {
			if err == nil && d.To != nil {
				var exists bool
				if exists, err = leases.exists(ctx, c, d.To.Lease); !exists {
					d.To = nil
				}
			}
			if err != nil {
				yield(Change{}, err)
				return
			}
			if d != (Change{}) && !yield(d, nil) {
				return
			}
		}
	}
}

// leaseCache remembers which leases exist.
type leaseCache map[int64]bool

// exists reports whether a lease exists, so that a key can be put with it. It is always true for 0, which means no lease.
func (cache leaseCache) exists(ctx context.Context, c *client.Client, lease int64) (bool, error) {
	if lease == 0 {
		return true, nil
	}
	if exists, known := cache[lease]; known {
		return exists, nil
	}
	_, err := c.LeaseInfo(ctx, lease, false)
	if err != nil && !errors.Is(err, client.ErrLeaseNotFound) {
		return false, err
	}
	cache[lease] = err == nil
	return err == nil, nil
}
