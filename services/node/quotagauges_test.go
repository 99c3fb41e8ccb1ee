package node

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestOnlyTheFullestQuotasHaveMetrics(t *testing.T) {
	var quotas []*kvpb.Quota
	for i := range int64(2 * quotaSeriesMax) {
		quotas = append(quotas, &kvpb.Quota{Prefix: []byte{'/', byte(i)}, Keys: i, MaxKeys: 1000, Bytes: 5})
	}
	got := fullestLimits(quotas)
	if len(got) != quotaSeriesMax || got[len(got)-1].used != quotaSeriesMax || !slices.Equal(got[0].labels(), []string{`/\xc7`, "quota", "keys"}) {
		t.Errorf("%d limits, from %q to %v", len(got), got[0].labels(), got[len(got)-1])
	}
}
