package main

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

const (
	// replacePause is the time between two replacements. It lets clients learn of a new server before all servers that
	// they know are gone. Kvorum's client asks for the members every ten seconds.
	replacePause = 6 * time.Second
)

// replaceAll replaces all members under load, the leader first.
func (b *bench) replaceAll(ctx context.Context, s drivers.Renewable) (r result, err error) {
	leader, err := s.Leader(ctx)
	if err != nil {
		return r, err
	}
	w, err := b.startWriters(ctx, s, drivers.Following)
	if err != nil {
		return r, err
	}
	defer w.stop()
	began := time.Now()
	for n := range 3 {
		if n > 0 {
			wait.Sleep(ctx, replacePause)
		}
		if err := s.Replace(ctx, b.home, (leader+n)%3); err != nil {
			return r, err
		}
	}
	return w.since(ctx, began), s.Ready(ctx)
}
