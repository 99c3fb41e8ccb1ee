package api

import "bytes"

// The subjects of buckets, which BUCKETS.md specifies.
const (
	SubjectBucketSet     = "kv.bucket.set"
	SubjectBucketDelete  = "kv.bucket.delete"
	SubjectBucketPurge   = "kv.bucket.purge"
	SubjectBucketWrite   = "kv.bucket.write"
	SubjectBucketInfo    = "kv.bucket.info"
	SubjectBucketList    = "kv.bucket.list"
	SubjectBucketGet     = "kv.bucket.get"
	SubjectBucketEntries = "kv.bucket.entries"
)

// Limits of buckets.
const (
	// MaxBuckets bounds the number of buckets, MaxBucketConfigBytes the size of a bucket's config, and MaxBucketFilters the
	// number of filters in a request. Exceeding one of them fails with too_large.
	MaxBuckets           = 1000
	MaxBucketConfigBytes = 16 << 10
	MaxBucketFilters     = 4096
	// MaxBucketNameBytes bounds the length of a bucket's name, and MaxBucketHistory the entries that a bucket keeps per key.
	// Exceeding one of them fails with bad_request.
	MaxBucketNameBytes = 255
	MaxBucketHistory   = 64
	// DefaultMarkerMillis is how long a bucket keeps a delete marker (the entry that records the deletion of a key), unless the
	// bucket's settings say otherwise.
	DefaultMarkerMillis = 30 * 24 * 60 * 60 * 1000
)

// CheckBucketName refuses a name that no bucket can have.
func CheckBucketName(name string) error {
	if len(name) > MaxBucketNameBytes {
		return Errorf(KindBadRequest, "the bucket name has %d bytes, more than %d", len(name), MaxBucketNameBytes)
	}
	valid := name != ""
	for _, c := range []byte(name) {
		valid = valid && (('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c == '-' || c == '_')
	}
	if !valid {
		return Errorf(KindBadRequest, "%q is not a bucket name: use letters, digits, - and _", name)
	}
	return nil
}

// BucketPrefix returns the prefix of a bucket's keys.
func BucketPrefix(name string) string { return "/" + name + "/" }

// BucketOf returns the name of the bucket that a key would belong to, as a subslice of key. The result is empty unless the key
// has the form /NAME/REST; REST may be empty.
func BucketOf(key []byte) []byte {
	rest, rooted := bytes.CutPrefix(key, []byte("/"))
	name, _, found := bytes.Cut(rest, []byte("/"))
	if !rooted || !found {
		return nil
	}
	return name
}
