package api

// Limits of retention rules.
const (
	// MaxRetainedVersions bounds the versions that a retention rule keeps per key. A larger number fails with bad_request.
	MaxRetainedVersions = 10_000
	// MaxRetentionRules bounds the number of retention rules in a cluster, not counting the rules of buckets. Adding a further
	// rule fails with too_large.
	MaxRetentionRules = 1000
	// MaxNestedRules bounds the number of retention rules that cover one key, not counting the rule of the key's bucket. Adding a
	// further rule fails with too_large.
	MaxNestedRules = 4
	// MaxRetainMillis bounds the age limit of a retention rule, at 100 years. A longer limit fails with bad_request.
	MaxRetainMillis = 100 * 365 * 24 * 60 * 60 * 1000
	// DeletedKeyMillis is how long a retention rule without an age limit keeps the versions of a deleted key: 90 days.
	DeletedKeyMillis = 90 * 24 * 60 * 60 * 1000
)

// CompactionKey is the only key that can be put while the store is out of space, and only with an empty value. A compaction frees
// only what was removed before its revision. Putting this key creates a later revision to compact to.
const CompactionKey = "kvorum.compact"
