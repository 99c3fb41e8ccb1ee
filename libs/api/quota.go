package api

// MaxQuotas bounds the number of quotas in a cluster, not counting those of buckets. A further quota fails with too_large.
const MaxQuotas = 1000

// The subjects of quotas.
const (
	SubjectQuotaList = "kv.quota.list"
	SubjectQuotaSet  = "kv.quota.set"
)

// LockAllowanceBytes is the number of bytes by which the keys of locks and elections may exceed the max_history_bytes of their
// prefix's quota. It applies from cluster version 7 on.
const LockAllowanceBytes = 1 << 20
