// Package kvimport copies buckets of JetStream's KeyValue store into Kvorum.
//
// The import keeps no state of its own. Each entry that it writes has a note that names the source bucket and the entry's
// revision there, and every write is conditional on the key's previous entry. So an import can be interrupted and repeated, and
// it recognizes keys that other clients have written.
//
// The entries of one key keep their order. Different keys are written concurrently.
package kvimport

import (
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/client"
)

// Policy says how a conflict is resolved. A conflict is either a key that somebody has written in Kvorum and that differs from
// the source, or an imported key that the source no longer has.
type Policy string

// The policies for conflicts.
const (
	Fail      Policy = "fail"
	Keep      Policy = "keep"
	Overwrite Policy = "overwrite"
)

// Options of an import.
type Options struct {
	OnConflict Policy
	// IncludeEphemeral allows overwriting keys that others have written with a lease or TTL.
	IncludeEphemeral bool
	// UntilIdle continues the import until the source has had no write for this long.
	UntilIdle time.Duration
	Warn      func(text string)
	// Progress is called for each entry of the source, with the number of those that follow.
	Progress func(comparing bool, read, pending uint64)
}

// Result counts what an import did.
type Result struct {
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

// Run copies the source's bucket to the bucket of the same name, which it creates if necessary.
// With the policy Fail, conflicts that exist at the start are reported before anything is written.
func Run(ctx context.Context, src *Source, c *client.Client, o Options) (Result, error) {
	settings, err := src.settings()
	if err != nil {
		return Result{}, err
	}
	t := &target{c: c, bucket: src.bucket, origin: src.origin(), policy: o.OnConflict, includeEphemeral: o.IncludeEphemeral, keys: map[string]*keyState{}}
	ctx = client.OneStore(ctx) // a restored store has the bucket's id, but not all that was copied
	if err := t.survey(ctx, settings, src.info.Created, o.Warn); err != nil {
		return Result{}, fmt.Errorf("reading the bucket in Kvorum: %w", err)
	}
	if err := t.warnOfSettings(src.info.Config, o.Warn); err != nil {
		return Result{}, err
	}
	if err := t.compare(ctx, src, o); err != nil {
		return Result{}, err
	}
	if err := t.create(ctx); err != nil {
		return Result{}, fmt.Errorf("creating the bucket: %w", err)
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
