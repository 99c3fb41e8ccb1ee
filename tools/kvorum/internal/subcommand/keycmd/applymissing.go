package keycmd

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// createRemaining completes a plan of apply --missing that has failed because another client created some of its keys. It creates
// the keys that are still missing.
func createRemaining(ctx context.Context, s *subcommand.Session, failed *changeset.Plan, parts bool, committed func(int64, []changeset.Change) error) error {
	var replans subcommand.Replans
	var names []string
	for _, change := range failed.Changes {
		names = append(names, change.Key()[len(failed.Prefix):])
	}
	for {
		current, err := readExisting(ctx, s.Client, failed.Prefix, names)
		if err != nil {
			return err
		}
		plan := &changeset.Plan{Prefix: failed.Prefix, Options: failed.Options, Revision: current.Revision()}
		for _, change := range failed.Changes {
			if _, exists := current.Get(change.Key()); !exists {
				plan.Changes = append(plan.Changes, change)
			}
		}
		if len(plan.Changes) == 0 {
			s.Logf("another client has created the missing keys")
		}
		err = plan.Commit(ctx, s.Client, parts, committed)
		if !errors.Is(err, client.ErrCompareFailed) || !replans.Allow(len(plan.Changes)) {
			return err
		}
	}
}
