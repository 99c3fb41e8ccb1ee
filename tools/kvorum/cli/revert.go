package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

func revertCommand() *command {
	r := &revert{leases: map[int64]bool{0: true}}
	fs := flagSet()
	to := fs.String("to", "", "the `REVISION` or time to restore")
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	fs.BoolVar(&r.dry, "dry-run", false, "only print what would change")
	fs.BoolVar(&r.inParts, "parts", false, "write several revisions if the changes do not fit in one transaction")
	ephemeral := newEphemeralFilter(fs)
	return &command{
		name: "revert", args: "KEY", summary: "restore keys to an earlier revision or time", least: 1, most: 1, flags: fs,
		example: "kvorum revert --to 120 /db/\n" +
			"kvorum revert --to 120 --dry-run /db/primary",
		details: "A KEY that ends with / is a prefix. Prints the changes, like diff. They are one transaction: if one of the\n" +
			"keys is modified concurrently, nothing changes and the exit code is 3. Before the compacted revision, it\n" +
			"needs the versions that kvorum retain keeps.\n\n" +
			"Keys that have a lease or TTL, now or at the earlier revision, are skipped. With --include-ephemeral they are\n" +
			"restored with their lease or TTL, and a key whose lease has ended is deleted.\n\n" + timeHelp,
		run: func(ctx context.Context, s *session, args []string) error {
			if *to == "" {
				return usagef("--to is missing: specify the revision or time to restore")
			}
			then, err := s.momentOf("--to", *to)
			if err != nil {
				return err
			}
			if r.c, err = s.connect(ctx); err != nil {
				return err
			}
			r.session = s
			span := spanOf(args, *prefix)
			now, err := r.c.Range(ctx, span, client.CountOnly())
			if err != nil {
				return err
			}
			err = each(differences(ctx, r.c, span, client.Moment{Revision: now.Revision}, then, ephemeral), 0, func(d difference) error { return r.add(ctx, d) })
			ephemeral.report(s)
			if err == nil && r.keys > len(r.step.changes) && !r.inParts && !r.dry {
				err = api.Errorf(api.KindTooLarge, "%d keys do not fit in one transaction: --parts writes them as several revisions", r.keys)
			}
			if err == nil {
				err = r.commit(ctx)
			}
			if err == nil && r.done > 0 {
				undo := "kvorum revert"
				if ephemeral.include {
					undo += " --include-ephemeral"
				}
				s.logf("to undo this, use %s --to %d", undo, now.Revision)
			} else if err != nil && !r.dry {
				err = fmt.Errorf("%d keys were changed: %w", r.done, err)
			}
			return err
		},
	}
}

// revert takes keys back, a transaction at a time.
type revert struct {
	*session
	c            *client.Client
	dry, inParts bool
	leases       map[int64]bool // whether they exist
	step         step
	keys, done   int // that differ; that were changed
}

// step is a transaction.
type step struct {
	changes    []difference // from now to then
	conditions []client.Compare
	ops        []client.Op
	bytes      int
}

func (r *revert) add(ctx context.Context, d difference) error {
	if exists, err := r.leaseExists(ctx, d.to); err != nil {
		return err
	} else if !exists {
		if d.to = nil; d.from == nil {
			return nil
		}
	}
	if r.keys++; r.dry {
		return r.printDifference(d)
	}
	if len(r.step.changes) == api.TxnOpsCeiling || r.step.bytes+d.bytes() > r.stepBytesMax() && r.step.bytes > 0 {
		if !r.inParts {
			return nil // it is counted, and refused in the end
		}
		if err := r.commit(ctx); err != nil {
			return err
		}
	}
	r.step.add(d)
	return nil
}

// operationBytes bounds the encoding of a condition and an operation, apart from keys and values.
const operationBytes = 64

// stepBytesMax bounds the keys and values of the current step. A NATS hub may carry less than the
// nodes take.
func (r *revert) stepBytesMax() int {
	const headerBytes = 4 << 10
	carried := int(r.c.Conn().MaxPayload()) - headerBytes - operationBytes*(len(r.step.changes)+1)
	return min(api.MaxRequestBytes, carried)
}

func (r *revert) leaseExists(ctx context.Context, kv *client.KeyValue) (bool, error) {
	if kv == nil {
		return true, nil
	}
	exists, known := r.leases[kv.Lease]
	if known {
		return exists, nil
	}
	_, err := r.c.LeaseInfo(ctx, kv.Lease, false)
	if err != nil && !errors.Is(err, client.ErrLeaseNotFound) {
		return false, err
	}
	r.leases[kv.Lease] = err == nil
	return err == nil, nil
}

// bytes is what the transaction grows by: a condition and an operation.
func (d difference) bytes() int {
	n := 2 * len(d.key())
	if d.to != nil {
		n += len(d.to.Value)
	}
	return n
}

func (s *step) add(d difference) {
	seen, op := int64(0), client.Delete(d.key())
	if d.from != nil {
		seen = d.from.ModRevision
	}
	if d.to != nil {
		var opts []client.WriteOption
		if d.to.Lease != 0 {
			opts = append(opts, client.WithLease(d.to.Lease))
		}
		if d.to.TTL != 0 {
			opts = append(opts, client.WithTTL(d.to.TTL))
		}
		op = client.Put(d.to.Key, d.to.Value, opts...)
	}
	s.bytes += d.bytes()
	s.changes, s.ops = append(s.changes, d), append(s.ops, op)
	s.conditions = append(s.conditions, client.ModRevision(d.key()).Equal(seen))
}

// commit does the step: in one transaction if the cluster's --max-txn-ops allows it.
func (r *revert) commit(ctx context.Context) error {
	now := r.step
	r.step = step{}
	n := len(now.ops)
	if n == 0 {
		return nil
	}
	err := r.transact(ctx, now)
	switch {
	case !errors.Is(err, client.ErrTooManyOps):
		return err
	case !r.inParts:
		return fmt.Errorf("%d keys do not fit in one transaction: %w; --parts writes them as several revisions, and kvorum-node --max-txn-ops raises the limit", n, err)
	}
	for i := 0; i < n; i += api.MaxTxnOps {
		end := min(i+api.MaxTxnOps, n)
		if err := r.transact(ctx, step{changes: now.changes[i:end], conditions: now.conditions[i:end], ops: now.ops[i:end]}); err != nil {
			return err
		}
	}
	return nil
}

// transact commits a step, and prints what it has changed.
func (r *revert) transact(ctx context.Context, now step) error {
	res, err := r.c.Txn().If(now.conditions...).Then(now.ops...).Commit(ctx)
	if err != nil {
		return err
	}
	if !res.Succeeded {
		return api.Errorf(api.KindCompareFailed, "one of the keys was modified concurrently: review them, and try again")
	}
	r.done += len(now.ops)
	for _, d := range now.changes {
		if err := r.printDifference(d); err != nil {
			return err
		}
	}
	return nil
}
