// Package testkit has what the tests of the storage packages share.
package testkit

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/tests/testseed"
)

var (
	MetamorphicRuns = flag.Int("metamorphic.runs", 2, "how many new seeds each metamorphic test takes")
	MetamorphicSeed = flag.Uint64("metamorphic.seed", 0, "the only seed of a metamorphic test")
)

// Seeds calls run with one seed after the other: those that have once found
// something, then new ones. A run ends the test when it fails.
func Seeds(t *testing.T, known []uint64, run func(t *testing.T, rng *rand.Rand)) {
	t.Helper()
	drawn := testseed.New(t)
	for n := range len(known) + *MetamorphicRuns {
		seed := drawn.Uint64()
		switch {
		case *MetamorphicSeed != 0:
			seed = *MetamorphicSeed
		case n < len(known):
			seed = known[n]
		}
		name := t.Name()
		pkg, err := os.Getwd()
		ok(t, err)
		passed := t.Run(fmt.Sprint(seed), func(t *testing.T) { run(t, rand.New(rand.NewPCG(seed, 0))) })
		if !passed {
			t.Fatalf("again: go test %s -run '%s$' -metamorphic.seed %d", pkg, name, seed)
		}
		if *MetamorphicSeed != 0 {
			return
		}
	}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// FreeUntil simulates a disk that has plenty of space until full is set.
func FreeUntil(full *atomic.Bool) func(string) (uint64, error) {
	return func(string) (uint64, error) {
		if full.Load() {
			return 0, nil
		}
		return 1 << 40, nil
	}
}
