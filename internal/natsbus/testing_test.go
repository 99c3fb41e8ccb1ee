package natsbus

import (
	"testing"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
)

const patience = testkit.Patience

var mustEventually = testkit.MustEventually

func first[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	return testkit.First(t, c)
}
