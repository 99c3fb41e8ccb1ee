package api

// Limits of retention rules.
const (
	// MaxRetainedVersions bounds the versions per key of a rule: bad_request.
	MaxRetainedVersions = 10_000
	// MaxRetentionRules bounds the rules of a cluster, apart from those of buckets: too_large.
	MaxRetentionRules = 1000
	// MaxNestedRules bounds the rules that cover one key, apart from its bucket's: too_large.
	MaxNestedRules = 4
	// MaxRetainMillis bounds the age limit of a rule, at 100 years: bad_request.
	MaxRetainMillis = 100 * 365 * 24 * 60 * 60 * 1000
	// DeletedKeyMillis is how long a rule without an age limit keeps the versions of a deleted
	// key: 90 days.
	DeletedKeyMillis = 90 * 24 * 60 * 60 * 1000
)

// CompactionKey is the one key that can be put while there is no space, with an empty value. A
// compaction frees only what was removed before its revision, and this put creates a later one.
const CompactionKey = "kvorum.compact"
