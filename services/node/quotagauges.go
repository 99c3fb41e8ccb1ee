package node

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/internal/svc/monitor"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// quotaSeriesMax bounds the number of quota limits that are exported as metrics.
const quotaSeriesMax = 100

var quotaLabels = []string{monitor.LabelPrefix, "source", "resource"}

var quotaFamilies = []monitor.Family[*sample]{
	monitor.Gauges("kvorum_prefix_quota_used", "Usage of the 100 fullest limits of quotas, by source (quota, bucket) and resource (bytes, keys, history_bytes).",
		quotaLabels, ofQuotas(func(l quotaLimit) int64 { return l.used })),
	monitor.Gauges("kvorum_prefix_quota_limit", "The limits that kvorum_prefix_quota_used has.", quotaLabels, ofQuotas(func(l quotaLimit) int64 { return l.limit })),
}

// quotaLimit is one limit of a quota.
type quotaLimit struct {
	quota       *kvpb.Quota
	resource    string
	used, limit int64
}

func (l quotaLimit) fullness() float64 { return float64(l.used) / float64(l.limit) }

func (l quotaLimit) labels() []string {
	quoted, source := strconv.Quote(string(l.quota.Prefix)), "quota" // a label must be UTF-8
	if l.quota.Bucket {
		source = "bucket"
	}
	return []string{quoted[1 : len(quoted)-1], source, l.resource}
}

func fullestLimits(quotas []*kvpb.Quota) (all []quotaLimit) {
	for _, q := range quotas {
		all = append(all, quotaLimit{q, "bytes", q.Bytes, q.MaxBytes}, quotaLimit{q, "keys", q.Keys, q.MaxKeys},
			quotaLimit{q, "history_bytes", q.HistoryBytes, q.MaxHistoryBytes})
	}
	all = slices.DeleteFunc(all, func(l quotaLimit) bool { return l.limit == 0 })
	slices.SortStableFunc(all, func(a, b quotaLimit) int { return cmp.Compare(b.fullness(), a.fullness()) })
	return all[:min(len(all), quotaSeriesMax)]
}

func ofQuotas(read func(quotaLimit) int64) func(*sample, func(float64, ...string)) {
	return func(s *sample, add func(float64, ...string)) {
		list, _ := s.state.Quotas(nil) // from memory: it cannot fail
		for _, l := range fullestLimits(list.Quotas) {
			add(float64(read(l)), l.labels()...)
		}
	}
}
