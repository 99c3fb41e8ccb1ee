package admin

import (
	"fmt"

	"github.com/kvorum/kvorum/libs/client"
)

// QuotaUsage describes the bytes, the keys and the history of a quota, each as in "3 of 4 (75%)".
func QuotaUsage(q client.Quota, size, count func(int64) string) []string {
	describe := func(used, limit int64, format func(int64) string) string {
		switch {
		case q.Hidden && limit == 0:
			return "?"
		case q.Hidden:
			return "? of " + format(limit)
		case limit == 0:
			return format(used)
		}
		return fmt.Sprintf("%s of %s (%.0f%%)", format(used), format(limit), 100*float64(used)/float64(limit))
	}
	return []string{describe(q.Used.Bytes, q.Limit.Bytes, size), describe(q.Used.Keys, q.Limit.Keys, count), describe(q.Used.HistoryBytes, q.Limit.HistoryBytes, size)}
}
