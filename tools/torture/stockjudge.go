//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// firstGrantTTL is longer than a phase, and than the lease of any other client.
const firstGrantTTL = 100 * time.Hour

// grantTTL returns the time to live of the n-th grant of a phase.
func grantTTL(n int) time.Duration { return firstGrantTTL + time.Duration(n)*time.Millisecond }

// stockGrant is the outcome of a lease grant: the id, or an error.
type stockGrant struct {
	id  int64
	err error
}

// judge checks what the linearizability check does not see: authors, locks and lease grants.
func (work *stockWork) judge() error {
	if len(work.l.rec.ops) > busyPhase && len(work.authors) == 0 {
		return errors.New("no put was acknowledged")
	}
	if err := judgeAuthors(work.authors, work.l.col.events); err != nil {
		return err
	}
	if err := judgeClaims(work.claims, work.l.col.events); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), healPatience)
	defer cancel()
	admin := work.l.c.admin
	leases, err := grantedLeases(ctx, admin)
	if err != nil {
		return fmt.Errorf("reading the leases: %w", err)
	}
	if err := judgeGrants(work.grants, leases); err != nil {
		return err
	}
	for _, id := range slices.Concat(slices.Collect(maps.Values(leases))...) { // the next phase uses the same TTLs
		if _, err := admin.RevokeLease(ctx, id); err != nil {
			return fmt.Errorf("revoking the leases: %w", err)
		}
	}
	return nil
}

// judgeAuthors fails if an event has another author than the user who made its revision.
func judgeAuthors(authors map[int64]string, events []*kvpb.Event) error {
	for _, e := range events {
		if user, ok := authors[e.Kv.ModRevision]; ok && e.Kv.Author != user {
			return fmt.Errorf("the user %q made revision %d, but its author is %q", user, e.Kv.ModRevision, e.Kv.Author)
		}
	}
	return nil
}

// grantedLeases returns the ids of the stock clients' leases, by their time to live.
func grantedLeases(ctx context.Context, c *client.Client) (map[time.Duration][]int64, error) {
	leases := map[time.Duration][]int64{}
	for id, err := range c.Leases(ctx) {
		if err != nil {
			return nil, err
		}
		lease, err := c.LeaseInfo(ctx, id, false)
		switch {
		case errors.Is(err, client.ErrLeaseNotFound): // another client's has expired
		case err != nil:
			return nil, err
		case lease.TTL >= firstGrantTTL:
			leases[lease.TTL] = append(leases[lease.TTL], id)
		}
	}
	return leases, nil
}

// judgeGrants requires one lease for an acknowledged grant, none for a refused one, and at most one for any other.
func judgeGrants(grants []stockGrant, leases map[time.Duration][]int64) error {
	for n, g := range grants {
		ttl := grantTTL(n)
		switch ids := leases[ttl]; {
		case len(ids) > 1:
			return fmt.Errorf("the grant for %v took effect more than once: leases %x", ttl, ids)
		case g.err == nil && !slices.Contains(ids, g.id):
			return fmt.Errorf("the grant for %v was acknowledged with the lease %x, but the store has %x", ttl, g.id, ids)
		case g.err != nil && !unknownOutcome(g.err) && len(ids) > 0:
			return fmt.Errorf("the grant for %v made the lease %x, but was refused: %w", ttl, ids[0], g.err)
		}
	}
	return nil
}

// stockCount counts the stock clients' writes for the report.
type stockCount struct {
	Acknowledged int `json:"acknowledged"`
	// Omitted counts the acknowledged transactions whose reply had no results.
	Omitted       int `json:"results_omitted"`
	Refused       int `json:"refused"`
	Unknown       int `json:"unknown"`
	Grants        int `json:"lease_grants"`
	Claims        int `json:"lock_requests"`
	OrderedBursts int `json:"ordered_bursts"`
	// Slow counts the writes that were acknowledged after slowWrite or later.
	Slow int `json:"acknowledged_slowly"`
}

// slowWrite is less than it takes to replace a silent leader.
const slowWrite = 500 * time.Millisecond

// note counts one write.
func (c *stockCount) note(op check.Op, err error, took time.Duration) {
	switch {
	case unknownOutcome(err):
		c.Unknown++
	case err != nil:
		c.Refused++
	default:
		c.Acknowledged++
		if op.Repeated {
			c.Omitted++
		}
		if took >= slowWrite {
			c.Slow++
		}
	}
}

func (c *stockCount) add(more stockCount) {
	c.Acknowledged += more.Acknowledged
	c.Omitted += more.Omitted
	c.Refused += more.Refused
	c.Unknown += more.Unknown
	c.Grants += more.Grants
	c.Claims += more.Claims
	c.OrderedBursts += more.OrderedBursts
	c.Slow += more.Slow
}

func (c stockCount) String() string {
	return fmt.Sprintf("%d writes acknowledged (%d after %v or more, %d without their results), %d refused, %d unknown; %d lease grants; %d requests for a lock; %d bursts in order",
		c.Acknowledged, c.Slow, slowWrite, c.Omitted, c.Refused, c.Unknown, c.Grants, c.Claims, c.OrderedBursts)
}
