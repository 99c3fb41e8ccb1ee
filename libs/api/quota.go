package api

// MaxQuotas bounds the quotas of a cluster, apart from those of buckets: too_large.
const MaxQuotas = 1000

// The subjects of quotas.
const (
	SubjectQuotaList = "kv.quota.list"
	SubjectQuotaSet  = "kv.quota.set"
)
