package keyset

import (
	"context"

	"github.com/kvorum/kvorum/libs/client"
)

// View follows several prefixes and single keys. It is not safe for concurrent use.
type View struct {
	client *client.Client
	spans  []Span
	views  []*client.View     // one for each span
	seen   []*client.Snapshot // the snapshot of each view at the last call of Keys or Wait
}

// Follow watches the prefixes and the single keys until ctx ends. It logs when a watch fails, and when it resumes.
func Follow(ctx context.Context, c *client.Client, prefixes []string, logf func(format string, args ...any), keys ...string) (*View, error) {
	v := &View{client: c, spans: Spans(prefixes, keys)}
	for _, span := range v.spans {
		var logged string
		view, err := c.View(ctx, span.Client(), client.OnViewError(func(err error) {
			if err == nil {
				logged = ""
				logf("resumed watching %s", span.Key)
			} else if err.Error() != logged {
				logged = err.Error()
				logf("cannot watch %s, retrying: %v", span.Key, err)
			}
		}))
		if err != nil {
			v.Close()
			return nil, err
		}
		v.views, v.seen = append(v.views, view), append(v.seen, nil)
	}
	return v, nil
}

// Close ends the view.
func (v *View) Close() {
	for _, view := range v.views {
		view.Close()
	}
}

// Keys returns the keys at one revision. With one prefix, it returns the newest snapshot of that prefix's watch, which may lag
// behind the store. With several prefixes, it reads the keys from the cluster again: their watches advance independently, so
// their snapshots together could show only part of a transaction.
func (v *View) Keys(ctx context.Context) (Set, error) {
	v.look()
	if len(v.views) == 1 {
		return v.seen[0], nil
	}
	return read(ctx, v.client, v.spans)
}

func (v *View) look() {
	for i, view := range v.views {
		v.seen[i] = view.Snapshot()
	}
}

// Wait waits until a prefix may have changed since the last call of Keys or Wait. It fails when
// ctx or the view has ended.
func (v *View) Wait(ctx context.Context) error {
	if len(v.views) == 0 {
		<-ctx.Done()
		return ctx.Err()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(v.views))
	for i, view := range v.views {
		seen := v.seen[i]
		go func() {
			_, err := view.Next(ctx, seen)
			results <- err
		}()
	}
	err := <-results
	if err == nil {
		v.look()
	}
	return err
}
