package etcdstatus

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestQuota(t *testing.T) {
	for want, n := range map[int64]*kvpb.StatusResponse{
		10_700:     {StateBytes: 10_000, FreeBytes: 1000, MinFreeBytes: 300},
		20_000:     {StateBytes: 20_000, FreeBytes: 200, MinFreeBytes: 300},
		30_500:     {StateBytes: 30_000, FreeBytes: 1000, MinFreeBytes: 300, QuotaBytes: 30_500},
		40_700:     {StateBytes: 40_000, FreeBytes: 1000, MinFreeBytes: 300, QuotaBytes: 1 << 30},
		emptyBytes: {FreeBytes: 200, MinFreeBytes: 300},
	} {
		if got := Quota(n); got != want {
			t.Errorf("%v: got %d, want %d", n, got, want)
		}
	}
}
