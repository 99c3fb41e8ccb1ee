package processcmd

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// claim is what kvorum lock contends for: a lock, or a slot of a semaphore.
type claim interface {
	Lock(ctx context.Context) (fence int64, err error)
	TryLock(ctx context.Context) (fence int64, ok bool, err error)
	Unlock(ctx context.Context) error
	Done() <-chan struct{}
	Err() error
	// variables returns the environment variables for the command, once the claim is held.
	variables() []string
	// blocker describes the holder for which this claim waits, or returns "" if there is none.
	blocker(ctx context.Context) (who string, err error)
}

// newClaim returns the claim for a name. A limit of 0 means a plain lock.
func newClaim(s *subcommand.Session, held *client.Session, name string, limit int) claim {
	host, _ := os.Hostname()
	who := fmt.Sprintf("%s pid %d", host, os.Getppid())
	if limit == 0 {
		return lockClaim{client.NewElection(held, name), name, held.Lease(), []byte(who)}
	}
	return slotClaim{client.NewSemaphore(held, name, limit, client.SemaphoreHolder(who)), s.Client, name, held.Lease(), limit}
}

// lockClaim is a claim on a plain lock. It uses an election, because an election is a lock with a value, and that value can
// identify the holder.
type lockClaim struct {
	*client.Election
	name  string
	lease int64
	who   []byte
}

func (l lockClaim) Lock(ctx context.Context) (int64, error) { return l.Campaign(ctx, l.who) }

func (l lockClaim) TryLock(ctx context.Context) (int64, bool, error) {
	return l.TryCampaign(ctx, l.who)
}

func (l lockClaim) Unlock(ctx context.Context) error { return l.Resign(ctx) }

func (l lockClaim) variables() []string {
	return []string{fmt.Sprintf("KVORUM_FENCE=%d", l.Fence()), "KVORUM_LOCK=" + l.name}
}

func (l lockClaim) blocker(ctx context.Context) (string, error) {
	leader, err := l.Leader(ctx)
	if err != nil || leader.Fence == 0 || leader.Lease == l.lease || l.Fence() != 0 {
		return "", err
	}
	return holder(leader.Value, leader.Lease), nil
}

type slotClaim struct {
	*client.Semaphore
	client *client.Client
	name   string
	lease  int64
	limit  int
}

// variables sets no KVORUM_FENCE for a semaphore. Several holders are valid at once, so a protected resource must not reject a
// holder with a lower number, as it would reject a stale fencing token.
func (l slotClaim) variables() []string {
	return []string{fmt.Sprintf("KVORUM_SLOT_REVISION=%d", l.Fence()), "KVORUM_LOCK_KEY=" + l.Key()}
}

func (l slotClaim) blocker(ctx context.Context) (string, error) {
	queue, err := readQueue(ctx, l.client, lockkey.SemaphoreQueue(l.name))
	if err != nil || len(queue) < l.limit || l.Fence() != 0 {
		return "", err
	}
	for _, kv := range queue[:l.limit] {
		if kv.Lease == l.lease {
			return "", nil
		}
	}
	_, first := lockkey.ParseSlot(queue[0].Value)
	who := holder([]byte(first), queue[0].Lease)
	if l.limit > 1 {
		who += fmt.Sprintf(" (and %d more)", l.limit-1)
	}
	return who, nil
}

// checkLimits fails if the slot exceeds the smaller limit of an earlier contender. Contenders only join behind it, so a slot that
// passes stays within their limits.
func (l slotClaim) checkLimits(ctx context.Context) error {
	queue, err := readQueue(ctx, l.client, lockkey.SemaphoreQueue(l.name))
	if err != nil {
		return err
	}
	earlier := slices.DeleteFunc(queue, func(kv client.KeyValue) bool { return kv.CreateRevision >= l.Fence() })
	for _, kv := range earlier {
		if other, who := lockkey.ParseSlot(kv.Value); other != 0 && other <= len(earlier) {
			return fmt.Errorf("the command was not run, because it would exceed the limit with which %s uses %s: use --limit %d until that has ended",
				holder([]byte(who), kv.Lease), subcommand.KeyText(l.name), other)
		}
	}
	return nil
}
