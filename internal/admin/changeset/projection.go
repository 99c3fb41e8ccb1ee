package changeset

import (
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// projection is the quota usage that would result from the transactions that a dry run has checked so far. The cluster judges
// each transaction alone, because the earlier ones have not been written. The projection adds their effects up, but does not
// count the versions that retention rules would keep.
type projection []client.Quota

// add adds the changes of one transaction, and fails where the cluster would refuse them.
func (quotas projection) add(changes []Change) error {
	for i := range quotas {
		q := &quotas[i]
		growth, puts := growthUnder(q.Prefix, changes)
		q.Used.Bytes += growth.Bytes
		q.Used.Keys += growth.Keys
		q.Used.HistoryBytes += growth.HistoryBytes
		above := func(used, limit int64) bool { return limit > 0 && used > limit }
		switch {
		case !puts:
		case growth.Keys > 0 && above(q.Used.Keys, q.Limit.Keys):
			return errProjected(q.Prefix, q.Limit.Keys, "keys")
		case growth.Bytes > 0 && above(q.Used.Bytes, q.Limit.Bytes):
			return errProjected(q.Prefix, q.Limit.Bytes, "bytes")
		case above(q.Used.HistoryBytes, q.Limit.HistoryBytes):
			return errProjected(q.Prefix, q.Limit.HistoryBytes, "bytes of uncompacted history")
		}
	}
	return nil
}

func errProjected(prefix string, limit int64, unit string) error {
	return api.Errorf(api.KindQuotaExceeded, "with all parts together, the prefix %q would exceed its quota of %d %s", prefix, limit, unit)
}

// growthUnder returns how much the usage of a prefix grows if the given changes are applied, and whether any of them puts a key
// below that prefix.
func growthUnder(prefix string, changes []Change) (growth client.QuotaAmounts, puts bool) {
	for _, c := range changes {
		if !strings.HasPrefix(c.Key(), prefix) {
			continue
		}
		if c.From != nil {
			replaced := int64(len(c.From.Key) + len(c.From.Value))
			growth.Bytes -= replaced
			growth.Keys--
			growth.HistoryBytes += replaced
		}
		if c.To != nil {
			growth.Bytes += int64(len(c.To.Key) + len(c.To.Value))
			growth.Keys++
			puts = true
		}
	}
	return growth, puts
}
