package migrate

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/client"
)

// ConflictPolicy says how a conflict is resolved. A conflict is either a key that somebody has written in Kvorum and that differs from
// the source, or an imported key that the source no longer has.
type ConflictPolicy string

// The policies for conflicts.
const (
	Fail      ConflictPolicy = "fail"
	Keep      ConflictPolicy = "keep"
	Overwrite ConflictPolicy = "overwrite"
)

// ImportOptions of an import.
type ImportOptions struct {
	OnConflict ConflictPolicy
	// IncludeEphemeral allows overwriting keys that others have written with a lease or TTL.
	IncludeEphemeral bool
	// UntilIdle continues the import until the source has had no write for this long.
	UntilIdle time.Duration
	Warn      func(text string)
	// Progress is called for each entry of the source, with the number of those that follow.
	Progress func(comparing bool, read, pending uint64)
}

// ImportResult counts what an import did.
type ImportResult struct {
	Bucket  string `json:"bucket"`
	Copied  int64  `json:"copied"`  // entries
	Present int64  `json:"present"` // entries that needed no copy
	Kept    int64  `json:"kept"`    // conflicting keys that were left alone
	Deleted int64  `json:"deleted"` // imported keys that the source no longer has
	Skipped int64  `json:"skipped"` // keys that were left alone because of their lease or TTL
	// SourceRevision is the newest revision that was read from the source.
	SourceRevision uint64 `json:"source_revision"`
	// Changed says that the source was written to during the import.
	Changed bool `json:"source_changed"`
}

// Import copies the source's bucket to the bucket of the same name, which it creates if necessary.
// With the policy Fail, conflicts that exist at the start are reported before anything is written.
func Import(ctx context.Context, src *ImportSource, c *client.Client, o ImportOptions) (ImportResult, error) {
	settings, err := src.settings()
	if err != nil {
		return ImportResult{}, err
	}
	t := &importTarget{c: c, bucket: src.bucket, origin: src.origin(), policy: o.OnConflict, includeEphemeral: o.IncludeEphemeral, keys: map[string]*keyState{}}
	ctx = client.OneStore(ctx) // a restored store has the bucket's id, but not all that was copied
	if err := t.survey(ctx, settings, src.info.Created, o.Warn); err != nil {
		return ImportResult{}, fmt.Errorf("reading the bucket in Kvorum: %w", err)
	}
	if err := t.warnOfSettings(src.info.Config, o.Warn); err != nil {
		return ImportResult{}, err
	}
	if err := t.compare(ctx, src, o); err != nil {
		return ImportResult{}, err
	}
	if err := t.create(ctx); err != nil {
		return ImportResult{}, fmt.Errorf("creating the bucket: %w", err)
	}
	result, err := t.copy(ctx, src, o)
	if err == nil {
		err = t.unreplaced(ctx)
	}
	if err == nil {
		result.Changed, err = src.changed(ctx)
	}
	return result, err
}
