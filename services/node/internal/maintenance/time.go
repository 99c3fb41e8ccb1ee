package maintenance

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// recordTimeEvery is how old the state's time may get in an idle cluster with one voter.
const recordTimeEvery = 24 * time.Hour

// revisionAgo returns the revision that was current the given duration ago, or 0 if it is not known.
func (k *housekeeping) revisionAgo(ctx context.Context, p *mvcc.Published, ago time.Duration) int64 {
	now, ok := k.raft.Time(ctx)
	if !ok {
		return 0
	}
	revision, err := p.RevisionAt(now-int64(ago), now)
	cluster.FailOnStorageError(err, k.Fail)
	return revision
}

// recordTime proposes an empty transaction if a cluster with one voter has been idle for recordTimeEvery. Otherwise, after a
// restart, months without writes would look like a jump of the node's clock.
func (k *housekeeping) recordTime(ctx context.Context) {
	p := k.raft.State()
	if p.TimedSince == 0 || len(p.Roster.GetVoters()) != 1 || !k.raft.Role().Serving || time.Since(time.Unix(0, p.Time)) < recordTimeEvery {
		return
	}
	if now, ok := k.raft.Time(ctx); !ok || now-p.Time < int64(recordTimeEvery) {
		return
	}
	k.submit(&command.Command{Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{}}})
}
