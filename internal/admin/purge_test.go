package admin

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestHidingVersionIsThatOfTheStateMachine(t *testing.T) {
	must.Equal(t, hidingVersion, capability.PurgeMarks)
}
