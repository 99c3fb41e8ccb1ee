package backupcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// listSnapshot prints what a backup can restore: a row for each base (full backup), and one for each gap in the revisions.
func listSnapshot(ctx context.Context, s *subcommand.Session, location string, identities []string) error {
	source, err := backups.Open(ctx, location, identities)
	if err != nil {
		return err
	}
	defer source.Close()
	all, err := source.List()
	if err != nil {
		return err
	}
	var rows []string
	damaged := 0
	for _, r := range all {
		if r.Damage != "" {
			damaged++
			s.Logf("%s", r.Damage)
		}
		if r.Unreadable != "" {
			s.Logf("%s", r.Unreadable)
		}
		if s.Output != "json" {
			rows = append(rows, rangeRows(r)...)
		} else if err := json.NewEncoder(s.Out).Encode(r); err != nil {
			return err
		}
	}
	if s.Output != "json" {
		err = s.Table("STATE\tFROM REVISION\tFROM TIME\tTO REVISION\tTO TIME\tSIZE\tENCRYPTED", rows)
	}
	if err == nil && damaged > 0 {
		err = fmt.Errorf("%d of %d bases cannot be restored to their end", damaged, len(all))
	}
	// Older bases may be in archive storage on purpose, but recovery from a disaster needs the newest base.
	if err == nil && len(all) > 0 && all[len(all)-1].Unreadable != "" {
		err = errors.New("the newest base cannot be read")
	}
	return err
}

func rangeRows(r backups.Range) (rows []string) {
	if r.Gap != nil {
		rows = append(rows, fmt.Sprintf("gap\t%d\t-\t%d\t-\t-\t-", r.Gap.Revision, r.Gap.LastRevision))
	}
	state := "restorable"
	if r.Unreadable != "" {
		state = "unreadable"
	}
	if r.Revision != 0 {
		encrypted := "no"
		if r.Encrypted {
			encrypted = "yes"
		}
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%d\t%s\t%s\t%s",
			state, r.Revision, r.Time.Format(time.RFC3339), r.LastRevision, r.LastTime.Format(time.RFC3339), subcommand.Size(uint64(r.Bytes)), encrypted))
	}
	if r.Damage != "" {
		rows = append(rows, "damaged\t-\t-\t-\t-\t-\t-")
	}
	if r.Unreadable != "" && r.Revision == 0 {
		rows = append(rows, "unreadable\t-\t-\t-\t-\t-\t-")
	}
	return rows
}
