package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/dedup"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
)

// MaxExpireKeys bounds the keys of one command.Expire: bad_request. Together they
// are bounded by api.MaxRequestBytes like those of any command: too_large.
const MaxExpireKeys = 1000

// Bounds of what one call does or takes, beyond those of package api.
const (
	// eventScanMax is how many changes one call of Events looks at.
	eventScanMax = 20_000
	// eventPageMax is how many events one call of Events gives by default.
	eventPageMax = 10_000
	// segmentKeysMax is how many live keys are counted together.
	segmentKeysMax = 128
	// leaseListMax is how many ids one call of Leases gives.
	leaseListMax = 10_000
	// sampledLeaseKeys is the number of keys above which the permissions for a lease are checked with a sample.
	sampledLeaseKeys = 1024
	// queueBytesMax is what the queues of contenders in memory take: about 260,000 of them.
	queueBytesMax = 16 << 20
	// liveBytesMax bounds the cache of live keys: about 250,000 keys of 30 bytes.
	liveBytesMax = 16 << 20
	// liveLogBytesMax bounds its log of creations and deletions: about 13,000 of such keys.
	liveLogBytesMax = 1 << 20
	// listingBytesMax bounds the cache of listings of compacted versions. One listing gets half: about 110,000 keys of 30 bytes.
	listingBytesMax = 16 << 20
	// tombstoneKeysMin is how many keys a range deletes at least to get a range tombstone.
	tombstoneKeysMin = 4096
	// entryChangesMax is how many changes a log entry makes before its deletes of ranges are deferred,
	// partChanges how many changes of such a command are in memory at once.
	entryChangesMax = 10_000
	partChanges     = 1024
	// batchChangesMax is how many changes, or visits of them by reads, end a write to the store after their entry.
	batchChangesMax = 32_768
	// prefetchWindowKeys is how many keys end a prefetch after their entry. They must stay in the page cache until they are read.
	prefetchWindowKeys = 512
	// replyIndexBytes bounds the index of remembered replies. A purge reads those beyond it one by one.
	replyIndexBytes = 32 << 20
	// spillBytes is how many bytes of rows it gives to the store at once.
	spillBytes = 4 << 20
	// listedEventsMax is up to how many events of one Apply include those of deferred deletes.
	listedEventsMax = 20_000
	// liveValueBytesMax is how many bytes of values a larger delete reads through the cache of live keys.
	liveValueBytesMax = 32 << 20
	// prefetchKeysMin is how many keys a transaction deletes one by one at least for a walk
	// over them to be worth it. The first walk of a batch also has the store sort
	// what was written before, so prefetchAfterKeys are looked up before it.
	prefetchKeysMin   = 32
	prefetchAfterKeys = 128
	// retentionStepRows bounds the rows that a sweep, a purge or a change of a rule visits or
	// removes, retentionCopyBytes the values that one log entry copies to retain them.
	retentionStepRows  = 2048
	retentionCopyBytes = 8 << 20
	// batchRowBytesMax and batchResultBytesMax are how many bytes of rows, and of results, end a batch: see memory.go. Results of
	// up to smallResultBytes are kept even beyond that.
	batchRowBytesMax    = 16 << 20
	batchResultBytesMax = 4 << 20
	smallResultBytes    = 2 * api.MaxKeyBytes
	// bucketPurgeKeysMax bounds the keys that one step of a bucket's purge or deletion visits.
	bucketPurgeKeysMax = 4096
	// The mark of a purge takes effect purgeDelayNanos after it, or up to purgeGroupNanos later: the purges of that period share one
	// stored.PurgeGroup.
	purgeDelayNanos = 45_000_000_000
	purgeGroupNanos = 5_000_000_000
	// loggedMarksMax bounds the marks that are read for one range of a transaction that writes: too_large.
	loggedMarksMax = 4096
	// principalBytesMax and requestHashBytesMax bound what is remembered with a
	// message id: bad_request.
	principalBytesMax   = 256
	requestHashBytesMax = 64
)

// limits are the bounds that tests make small. All but events and those from segmentKeys on
// change what an entry does: they are the same on every node, and a version of the program
// that changes one must tell old entries from new ones.
type limits struct {
	dedup          dedup.Limits
	deleteKeys     int // keys deleted by one command below cluster version 6
	large          largeLimits
	leaseKeys      int // keys attached to one lease; not more than deleteKeys
	largeLeaseKeys int // the same for short keys, from cluster version 7 on
	answerBytes    int // results of one command, or page of one range
	retention      retention.WriteLimits
	purgeKeys      int   // visited by one step of a bucket's purge
	purgeDelay     int64 // see purgeDelayNanos
	events         int   // changes looked at by one call of Events
	changeBytes    int   // of a change record with several revisions
	segmentKeys    int   // live keys counted together; at least 4
	queueBytes     int   // of the queues in memory
	tombstoneKeys  int   // about so many that a range deletes get a range tombstone
	// So many that a transaction deletes are read together, after so many of the batch.
	prefetchKeys, prefetchAfter int

	batchRowBytes, batchResultBytes int // after which the next entry begins another batch

	spillBytes       int
	listedEvents     int
	liveValueBytes   int
	sampledLeaseKeys int
	listingBytes     int

	live  livekeys.Limits
	sizes query.SizesLimits
}

// largeLimits are those of deletes from cluster version 6 on.
type largeLimits struct{ keys, keyBytes, entryChanges, partChanges int }

var defaultLimits = limits{
	dedup: dedup.Limits{
		IDs: api.DedupWindowIDs, Bytes: api.DedupWindowBytes, Growth: dedup.DefaultGrowth,
		ResultBytes: api.DedupResultBytes, IndexBytes: replyIndexBytes,
	},
	deleteKeys:     api.MaxDeleteKeys,
	large:          largeLimits{api.MaxLargeDeleteKeys, api.MaxLargeDeleteBytes, entryChangesMax, partChanges},
	leaseKeys:      api.MaxLeaseKeys,
	largeLeaseKeys: api.MaxLargeLeaseKeys,
	answerBytes:    api.MaxAnswerBytes,
	retention:      retention.WriteLimits{StepRows: retentionStepRows, CopyBytes: retentionCopyBytes, ScanRows: 16 * retentionStepRows},
	purgeKeys:      bucketPurgeKeysMax,
	purgeDelay:     purgeDelayNanos,
	events:         eventScanMax,
	changeBytes:    stored.RecordBytes,
	segmentKeys:    segmentKeysMax,
	queueBytes:     queueBytesMax,
	tombstoneKeys:  tombstoneKeysMin,
	prefetchKeys:   prefetchKeysMin,
	prefetchAfter:  prefetchAfterKeys,
	sizes:          query.SizesLimits{Versions: 64 << 10, ValueBytes: 64 << 20, RetainedRows: 8 << 10, ReplyBytes: 256 << 10},
	live:           livekeys.Limits{SpanKeys: segmentKeysMax, Bytes: liveBytesMax, LogBytes: liveLogBytesMax},

	batchRowBytes:    batchRowBytesMax,
	batchResultBytes: batchResultBytesMax,
	spillBytes:       spillBytes,
	listedEvents:     listedEventsMax,
	liveValueBytes:   liveValueBytesMax,
	sampledLeaseKeys: sampledLeaseKeys,
	listingBytes:     listingBytesMax,
}
