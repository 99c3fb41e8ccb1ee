package continuous

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// baseFailuresMax is the number of bases (full backups) that must fail in a row before the backup is unhealthy. The alert
// KvorumBackupBaseFails has the same number.
const baseFailuresMax = 3

// health is the state of a continuous backup for probes and metrics, which other goroutines serve.
type health struct {
	segmentEvery time.Duration
	startedAt    time.Time

	mu           sync.Mutex
	advanced     time.Time // when the backup last made progress; zero until it is open
	baseFailures int       // failed attempts to save a base since the last success
	// A restore would now end at savedRevision, with every change that was acknowledged before savedUntil.
	savedRevision int64
	savedUntil    time.Time
}

// recordSaved records how far the backup is saved. saved is the last saved page, or nil without a base. c may be zero.
func (h *health) recordSaved(saved *kvpb.BackupPage, c confirmation) {
	if saved == nil {
		return
	}
	until := time.UnixMilli(saved.TimeMillis)
	if c.reachedBy(saved) {
		until = c.at
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.savedRevision = saved.Revision
	if until.After(h.savedUntil) && !until.After(time.Now()) { // ignore a future time from a node's clock
		h.savedUntil = until
	}
}

// saved returns the revision at which a restore would end, and the length of the period whose changes it may lack.
func (h *health) saved() (revision int64, lag time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.savedRevision, time.Since(cmp.Or(h.savedUntil, h.startedAt))
}

func (h *health) advance(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.advanced = now
}

// recordBase counts the result of an attempt to save a base, and reports whether bases keep failing.
func (h *health) recordBase(err error) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.baseFailures = 0
	} else {
		h.baseFailures++
	}
	return h.baseFailures >= baseFailuresMax
}

func (h *health) state() (advanced time.Time, baseFailures int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.advanced, h.baseFailures
}

func (h *health) basesFail() bool {
	_, failures := h.state()
	return failures >= baseFailuresMax
}

// ready returns an error if the backup is not working. The probe has no authentication, so the error leaves out the causes, which
// name buckets and identities. Those are in the log.
func (h *health) ready(context.Context) error {
	advanced, failures := h.state()
	switch {
	case advanced.IsZero():
		return errors.New("the backup is being opened")
	case failures >= baseFailuresMax:
		return fmt.Errorf("the last %d attempts to save a base have failed: see the log", failures)
	case time.Since(advanced) >= stalledEvery:
		return fmt.Errorf("the backup has made no progress for %v: see the log", time.Since(advanced).Round(time.Second))
	}
	return nil
}

// serve answers probes and scrapes at an address until stop is called. An empty address disables that.
func (h *health) serve(address string, log *slog.Logger) (stop func(), err error) {
	m := monitor.New(h.ready)
	m.Add(monitor.Collect(func(read func(*health)) { read(h) },
		monitor.Gauge("kvorum_backup_lag_seconds", "The last seconds whose changes a restore could lack now.", func(h *health) float64 {
			_, lag := h.saved()
			return lag.Seconds()
		}),
		monitor.Gauge("kvorum_backup_saved_revision", "The revision at which a restore would end now.", func(h *health) float64 {
			revision, _ := h.saved()
			return float64(revision)
		}),
		monitor.Gauge("kvorum_backup_segment_interval_seconds", "The value of --segment-every.", func(h *health) float64 { return h.segmentEvery.Seconds() }),
		monitor.Gauge("kvorum_backup_base_failures", "Attempts to save a base that have failed since the last one succeeded.", func(h *health) float64 {
			_, failures := h.state()
			return float64(failures)
		})))
	return m.Serve(address, log)
}
