//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/kvorum/kvorum/tools/torture/internal/features"
)

// featureClients use retention rules, buckets, TTLs and users at the same time.
const featureClients = 3

// startFeatureClients starts those of a phase.
func startFeatureClients(l *load, seed uint64) error {
	for i := range featureClients {
		c, err := l.dial(i)
		if err != nil {
			return err
		}
		w := features.Worker{Client: c, Rand: rand.New(rand.NewPCG(seed, uint64(l.phase*1000+600+i)))}
		l.writing.Go(func() {
			defer c.Close()
			for l.wait(rand.N(l.pace)) {
				ctx, cancel := context.WithTimeout(context.Background(), requestPatience)
				if err := w.Step(ctx); errors.Is(err, features.ErrUnexpected) {
					l.c.fail("feature client %d: %v", i, err)
				}
				cancel()
			}
		})
	}
	return nil
}
