package backupcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// snapshotStatus verifies a backup and prints its summary. For a continuous backup, it prints one line for each base.
func snapshotStatus(ctx context.Context, s *subcommand.Session, location string, identities []string) error {
	source, err := backups.Open(ctx, location, identities)
	if err != nil {
		return err
	}
	defer source.Close()
	all, err := source.Verify(func() backup.Verifier { return new(mvcc.Verifier) })
	if err != nil {
		return err
	}
	if source.IdentityUnused() {
		s.Logf("%s", backups.NotEncrypted)
	}
	var rows []string
	for _, b := range all {
		if s.Output == "json" {
			if err := json.NewEncoder(s.Out).Encode(b); err != nil {
				return err
			}
			continue
		}
		rows = append(rows, fmt.Sprintf("%d\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%s\t%s\t%s", b.Revision, b.Time.Format(time.RFC3339), b.Keys, b.Leases, b.Users,
			b.Events, b.LastRevision, b.LastTime.Format(time.RFC3339), subcommand.Size(uint64(b.Bytes)), b.ClusterID, cmp.Or(b.ClusterUID, "-")))
	}
	if s.Output == "json" {
		return nil
	}
	return s.Table("REVISION\tTIME\tKEYS\tLEASES\tUSERS\tEVENTS AFTER IT\tUP TO REVISION\tUP TO TIME\tSIZE\tCLUSTER\tUID", rows)
}
