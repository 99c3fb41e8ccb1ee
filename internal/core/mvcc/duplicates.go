package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/dedup"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// executeUnlessDuplicate calls execute, unless the command is a write to a bucket that has recently seen the same duplicate_id.
// Such a write gets the revision of the earlier write.
//
// The duplicate_id is chosen by the application, and is remembered for the bucket's duplicate window. It is separate from the
// command's message id, so a node's own retry is applied only once, however short that window is.
func (b *batch) executeUnlessDuplicate(c *command.Command, res *Result) error {
	id, window := b.m.features.buckets.Set().DuplicateID(c.GetBucketWrite())
	if id == "" {
		return b.execute(c, res)
	}
	name := &command.Command{MsgId: id, Principal: c.Principal}
	revision, err := b.ids.WrittenAfter(b.Src.View, name, b.meta.Time-window, dedup.MatchesAnonymous(b.auth, b.roster))
	switch {
	case err != nil:
		return err
	case revision != 0:
		res.Response, res.Duplicate = &kvpb.BucketWriteResponse{Revision: revision}, true
		return nil
	case !b.ids.Extent().Covers(c.IdFloor):
		return ErrFloorExpired
	case !b.ids.FitsTwo(b.roster):
		return dedup.ErrFull
	}
	if err := b.execute(c, res); err != nil {
		return err
	}
	return b.ids.RememberWrite(name, b.meta.Time, b.CurrentRevision(), b.roster)
}
