package backupcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/tools/kvorum/internal/migrate"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// exportBuckets copies the named bucket, or else all, to JetStream.
func exportBuckets(ctx context.Context, s *subcommand.Session, login *jetStreamLogin, url string, buckets []string, skipTTL bool) error {
	if err := login.check(buckets); err != nil {
		return err
	}
	nc, err := login.connect(ctx, s, url, "kvorum export")
	if err != nil {
		return err
	}
	defer nc.Close()
	target, err := migrate.NewExportTarget(nc, login.domain, s.Timeout)
	if err != nil {
		return err
	}
	defer target.Close()
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	if len(buckets) == 0 {
		if buckets, err = migrate.Buckets(ctx, c); err != nil {
			return err
		}
	}
	if len(buckets) == 0 {
		return errors.New("there are no buckets that this user can see")
	}
	failed := 0
	for _, bucket := range buckets {
		switch r, err := target.Run(ctx, c, bucket, skipTTL); {
		case err == nil:
			if err := printExport(s, r); err != nil {
				return err
			}
		case len(buckets) == 1 || ctx.Err() != nil:
			return fmt.Errorf("bucket %s: %w", bucket, err)
		default:
			failed++
			s.Logf("bucket %s: %v", bucket, err)
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d buckets were not exported", failed, len(buckets))
	}
	return nil
}

func printExport(s *subcommand.Session, r migrate.ExportResult) error {
	for _, line := range r.Lost.Warnings() {
		s.Logf("bucket %s: %s", r.Bucket, line)
	}
	if s.Output == "json" {
		return json.NewEncoder(s.Out).Encode(r)
	}
	return s.Print(nil, fmt.Sprintf("bucket %s is exported as of revision %d; entries copied: %d", r.Bucket, r.Revision, r.Copied))
}
