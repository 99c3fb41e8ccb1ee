// Package testseed gives randomized tests their seeds: new ones in every run, or
// fixed ones if KVORUM_TEST_SEED is a number other than 0. The test tiers set it, so
// that CI's result depends on the commit and not on chance.
package testseed

import (
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

const variable = "KVORUM_TEST_SEED"

// New returns a generator that depends only on the seed and the test's name.
// If the test fails, it logs the seed.
func New(t testing.TB) *rand.Rand {
	t.Helper()
	var seed uint64
	if text := os.Getenv(variable); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("%s: %v", variable, err)
		}
	}
	for seed == 0 {
		seed = rand.Uint64()
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("to repeat: %s=%d go test -run '^%s$'", variable, seed, t.Name())
		}
	})
	name := fnv.New64a()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(seed, name.Sum64()))
}

// Runs returns how many seeds a unit test tries: few with -short, as in CI, and otherwise all. "make stress"
// finds the tests by this call in their file.
func Runs(few, all uint64) uint64 {
	if testing.Short() {
		return few
	}
	return all
}
