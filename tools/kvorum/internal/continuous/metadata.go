package continuous

import (
	"context"
	"math"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// metadataEvery is how often the cluster's members are written to the backup.
	metadataEvery = time.Hour
	// pastLastEntry is the number of a journal entry that never exists. The answer to a BackupRequest for it has the cluster's
	// position and members, but no keys, leases or users.
	pastLastEntry = math.MaxUint64
)

// writeMetadata writes a page with the current members, which the journal does not record.
func (r *recorder) writeMetadata(ctx context.Context) error {
	metadata, err := r.ask(ctx, &kvpb.BackupRequest{Entry: pastLastEntry})
	if err != nil {
		return err
	}
	r.metadataAt = time.Now()
	r.journal.learnEnd(metadata.NextEntry)
	p := r.nextPage()
	p.Members = metadata.Members
	return r.appendAndSync(p)
}
