package mvcc

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
)

// The size that Apply accepts depends only on the cluster version.
func TestRequestLimitFollowsClusterVersion(t *testing.T) {
	f := withUsers(t)
	expect := func(size int, applied bool) {
		t.Helper()
		err := f.apply(putCommand("k", make([]byte, size-1))).Results[0][0].Err
		if (err == nil) != applied || err != nil && err.Kind != api.KindTooLarge {
			t.Errorf("%d bytes in version %d: %v", size, f.Published().Roster.GetVersion(), err)
		}
	}
	for r := f.Published().Roster; r.GetVersion() < 5; r = f.Published().Roster {
		expect(api.MaxRequestBytes+1, false)
		raise, err := roster.NextVersion(r, r)
		if err != nil {
			t.Fatal(err)
		}
		f.apply(&command.Command{Op: &command.Command_Change{Change: raise}})
	}
	expect(api.RequestBytesCeiling, true)
	expect(api.RequestBytesCeiling+1, false)
}
