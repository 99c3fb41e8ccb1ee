package filesync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// A failed update or reload is retried after a pause that doubles between these bounds.
const (
	firstRetry = time.Second
	lastRetry  = 30 * time.Second
)

// Source provides the keys and waits for their changes. *keyset.View implements it.
type Source interface {
	Keys(ctx context.Context) (keyset.Set, error)
	Wait(ctx context.Context) error
}

// Debounce delays an update until the keys have not changed for the duration Min. The delay is at most Max.
type Debounce struct{ Min, Max time.Duration }

// ParseDebounce parses MIN:MAX. Without MAX, it is four times MIN. The empty text is no delay.
func ParseDebounce(text string) (d Debounce, err error) {
	if text == "" {
		return d, nil
	}
	least, most, both := strings.Cut(text, ":")
	d.Min, err = time.ParseDuration(least)
	d.Max = 4 * d.Min
	if err == nil && both {
		d.Max, err = time.ParseDuration(most)
	}
	if err != nil || d.Min < 0 || d.Max < d.Min {
		return d, fmt.Errorf("--debounce %q: want MIN:MAX, such as 1s:10s, with MIN at most MAX", text)
	}
	return d, nil
}

// Schedule decides when files are updated.
type Schedule struct {
	Debounce Debounce
	Interval time.Duration // the time between updates while no key changes; 0 for no such updates
	Logf     func(format string, args ...any)
}

// Follow calls update at once and after each change, until the source ends or the lock of a
// directory is lost. It logs other failures and retries.
func (s Schedule) Follow(ctx context.Context, source Source, update func(context.Context, keyset.Set) error) error {
	retry, logged := wait.Backoff{First: firstRetry, Max: lastRetry}, ""
	for {
		at, pause := "cannot read the keys", s.Interval
		keys, err := source.Keys(ctx)
		if err == nil {
			at, err = fmt.Sprint("revision ", keys.Revision()), update(ctx, keys)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errLockLost):
			return err
		case err == nil:
			retry.Reset()
			logged = ""
		default:
			if err.Error() != logged {
				s.Logf("%s: %v", at, err)
			}
			pause, logged = retry.Next(), err.Error()
		}
		if err := s.waitForUpdate(ctx, source, pause); err != nil {
			return err
		}
	}
}

// waitForUpdate returns when a burst of changes is over, or after a pause without a change.
func (s Schedule) waitForUpdate(ctx context.Context, source Source, pause time.Duration) error {
	changed, err := waitForChange(ctx, source, pause)
	for deadline := time.Now().Add(s.Debounce.Max); changed; {
		quiet := min(s.Debounce.Min, time.Until(deadline))
		if quiet <= 0 {
			break
		}
		changed, err = waitForChange(ctx, source, quiet)
	}
	return err
}

// waitForChange waits until the keys change or the timeout passes. A timeout of 0 means no limit.
func waitForChange(ctx context.Context, source Source, timeout time.Duration) (changed bool, err error) {
	waiting, cancel := ctx, func() {}
	if timeout > 0 {
		waiting, cancel = context.WithTimeout(ctx, timeout)
	}
	defer cancel()
	if err = source.Wait(waiting); err != nil && waiting.Err() != nil {
		return false, ctx.Err()
	}
	return err == nil, err
}
