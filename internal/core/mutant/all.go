//go:build mutants

package mutant

// All lists the mistakes.
var All = []Bug{
	AckBeforeSync, VoteNotSynced, LogNotSynced, ReadWithoutQuorum, ReadBeforeOwnTerm, QuestionIsQuorum,
	ReadFromOldRound, LateRoundIgnored,
	ReadBeforeApplied, AppendPasses, OvertakenRepeated, ConfOfTheLog, LostDiskVotes, TermOfOthers, TruncateBeyondCheckpoint,
	CheckpointBeforeSync, DiscardBeforeCheckpoint, ApplyTwice, DedupForgotten, FloorIgnored, OldLoginServed,
	RevisionFromKeys, PublishEarly, PrevFromEntry, ReadCompactedInTxn, TrimCompacted,
	SkipCompactedDeletes, ExpireAnyGeneration, FenceIgnored, HotKeepsDeleted, LeaseClockRuns, LeaseClockLeaps,
	RenewExpiring, ExpiryForgotten, RenewWithoutQuorum, RenewWithoutLook, RenewalNotRecorded, LockForAll,
	ProgressAhead, PlusLeftOut, TakeoverForgets, WindowOverflow, BoundForgotten, TailsLeftOut,
	Duplicates, FullForgets, InterruptionIgnored, AnchorForgotten,
	FutureForgotten, HalfRevision, ProgressTrusted, CatchUpCutShort, BackfillSkipped, ListedIgnored,
	ForeignRouteKept, BatchGapAccepted, StreamRepeats, BatchReversed, OmittedUnchecked, RestoreIgnored,
	RemovalUnguarded, FirstRemovalOnly,
}
