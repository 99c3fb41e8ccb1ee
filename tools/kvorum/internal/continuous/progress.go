package continuous

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// confirmEvery is how often the backup reads the cluster's revision linearizably.
	confirmEvery = 5 * time.Second
	// reportEvery is how often the backup reports to the cluster that it is up to date.
	reportEvery = time.Minute
	// reportTimeout bounds the request that reports to the cluster that the backup is up to date.
	reportTimeout = 2 * time.Second
	// stalledEvery is how often a backup that makes no progress logs an error.
	stalledEvery = 30 * time.Second
	// baseLateMax is how long a scheduled base (full backup) may be overdue before the backup stops reporting success to the
	// cluster.
	baseLateMax = time.Hour
	// StallTimeoutMin is the shortest stall timeout. It leaves time to read the cluster's revision, and for the write after that.
	StallTimeoutMin = 3 * writeEvery
)

// errStalled is the cause with which the stall timeout cancels a followed backup.
var errStalled = errors.New("stalled")

// confirmation is the result of a linearizable read of the cluster's position. A backup that has reached this position has every
// change that was acknowledged before the read began. An empty page of events does not prove that, because a partitioned node
// keeps sending empty pages.
type confirmation struct {
	at        time.Time // when the read began; zero for no confirmation
	revision  int64
	nextEntry uint64 // the end of the journal
}

// reachedBy reports whether a backup that ends with a page has everything that was confirmed.
func (c confirmation) reachedBy(last *kvpb.BackupPage) bool {
	return !c.at.IsZero() && last.GetRevision() >= c.revision && last.GetNextEntry() >= c.nextEntry
}

// watchdog returns a context that ends with errStalled if progress is not called for the timeout. A
// timeout of 0 disables that.
func watchdog(ctx context.Context, timeout time.Duration) (watched context.Context, progress, stop func()) {
	if timeout == 0 {
		return ctx, func() {}, func() {}
	}
	watched, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(errStalled) })
	return watched, func() { timer.Reset(timeout) }, func() { timer.Stop(); cancel(nil) }
}

// confirmInterval returns the time between linearizable reads of the cluster's position. Several reads fit into the stall
// timeout.
func (r *recorder) confirmInterval() time.Duration {
	return min(confirmEvery, cmp.Or(r.StallTimeout/4, confirmEvery))
}

// confirm reads the cluster's position linearizably at each interval, and sends the result to the channel, until ctx ends. It
// ignores failed reads: without these results an idle backup makes no progress, and that stall is reported.
func confirm(ctx context.Context, c Cluster, every time.Duration, to chan<- confirmation) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		now, err := readPosition(ctx, c)
		if err == nil {
			select {
			case to <- now:
			case <-ctx.Done():
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// readPosition reads the cluster's revision and the end of its journal linearizably.
func readPosition(ctx context.Context, c Cluster) (confirmation, error) {
	asked := time.Now()
	var page kvpb.BackupPage
	err := c.Call(ctx, api.SubjectBackup, &kvpb.BackupRequest{Entry: pastLastEntry}, &page)
	return confirmation{revision: page.Revision, nextEntry: page.NextEntry, at: asked}, err
}

// partialProgress counts a part of a long write as progress, unless an attempt has failed since the backup was last up to date.
// Otherwise the backup might repeat that part for ever without reaching its stall timeout.
func (r *recorder) partialProgress() {
	if r.failure == nil {
		r.progress()
	}
}

// warnIfStalled logs an error every stalledEvery while the backup makes no progress.
func (r *recorder) warnIfStalled(now time.Time, cause error) {
	stalledFor := now.Sub(r.advancedAt)
	if stalledFor >= stalledEvery && now.Sub(r.warnedAt) >= stalledEvery {
		r.warnedAt = now
		r.log.Error("the backup is not advancing", "for", stalledFor.Round(time.Second), "error", cause)
	}
}

// stallCause returns the best known reason for a lack of progress.
func (r *recorder) stallCause() error {
	return cmp.Or(r.dest.Failure(), r.failure, r.cluster.Conn().LastError(), errors.New("no quorum is reachable"))
}

// reportIfSaved reports a successful backup to the cluster, once everything up to the position in r.unreported is saved. It sends
// no report while new bases (full backups) keep failing or are overdue. So the cluster's alert for old backups fires even if
// nobody scrapes this process's metrics.
func (r *recorder) reportIfSaved(ctx context.Context) {
	if r.unreported.reachedBy(r.dest.Saved()) && !r.health.basesFail() && !r.baseOverdue() {
		r.unreported, r.reportedAt = confirmation{}, time.Now()
		ReportSaved(ctx, r.cluster)
	}
}

// baseOverdue reports whether the scheduled base (full backup) is more than baseLateMax late. Unlike the count of failed bases,
// this check works across restarts. That matters because a base that stalls or fills the disk ends the process, which resets the
// count.
func (r *recorder) baseOverdue() bool {
	return r.BaseEvery > 0 && r.dest.BaseDue(r.BaseEvery+baseLateMax)
}

// ReportSaved updates the cluster's metric of the last backup. A failure does not affect the backup and is ignored: the
// alert on that metric shows a missing report.
func ReportSaved(ctx context.Context, c Cluster) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	_ = c.BackupSaved(ctx)
}
