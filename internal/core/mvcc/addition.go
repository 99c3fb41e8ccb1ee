package mvcc

import (
	"bytes"
	"strconv"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// An addition is a put with the field add. The errors of sumOf are remembered with message ids, so their texts must not change.
// They omit the stored value, because a purge does not rewrite remembered errors.

const (
	// sumBytesMax is the length of the longest sum, which is the lowest 64-bit integer.
	sumBytesMax = 20
	// numberBytesMax is the length of the longest value that counts as a number, with leading zeros and a line break. A record
	// always has a value of this size inline.
	numberBytesMax = 64
)

// checkAddition checks the fields add and bound of a put, and adds the bytes of the sum to size.
func checkAddition(r *kvpb.PutRequest, size *int) *api.Error {
	switch {
	case r.Add == nil && r.Bound != nil:
		return api.Errorf(api.KindBadRequest, "a bound applies only to an addition: give an amount to add")
	case r.Add == nil:
		return nil
	case len(r.Value) > 0 || r.IgnoreValue:
		return api.Errorf(api.KindBadRequest, "an addition computes the value: send it without a value or ignore_value")
	case r.PrevKv:
		return api.Errorf(api.KindBadRequest, "an addition returns the sum, not the previous value: subtract the amount from the sum")
	}
	*size += sumBytesMax
	return nil
}

// keepsDeadline reports whether an addition leaves its key's lease or time to live alone, from capability.AdditionsKeepDeadlines on.
// Its own ttl then has no effect. With a lease, ignore_lease or own_ttl, it does what any other put with those options does.
func keepsDeadline(r *kvpb.PutRequest, prev *stored.Record) bool {
	return (prev.TTL != 0 || prev.Lease != 0) && r.Lease == 0 && !r.IgnoreLease && r.OwnTtlMillis == 0
}

// counterTTL returns the time to live and the ownership of a key that an addition creates, or gives a new time to live. The KeyValue
// API has no additions, so such a key is treated as if it had been written through its bucket.
func (b *batch) counterTTL(r *kvpb.PutRequest) (ttlMillis int64, o ownership) {
	owner := b.m.features.ownerOf(r.Key)
	if owner == nil || r.Lease != 0 || r.OwnTtlMillis == bucket.NoExpiry {
		return r.TtlMillis, ownership{owned: owner != nil}
	}
	return owner.TTL(r.Key, r.TtlMillis), ownership{owned: true, ttlMillis: r.TtlMillis}
}

// sumOf returns the value that an addition gives its key. prev is the key's record with its value, if the key exists.
func sumOf(r *kvpb.PutRequest, prev *stored.Record, exists bool) ([]byte, error) {
	var n int64
	if exists {
		var ok bool
		if n, ok = numberOf(prev); !ok {
			return nil, api.Errorf(api.KindBadRequest, "the value of key %q is not a decimal integer of 64 bits: put a number, or delete the key", r.Key)
		}
	}
	amount := r.GetAdd()
	sum := n + amount
	if (sum > n) != (amount > 0) {
		return nil, api.Errorf(api.KindBadRequest, "adding %d to key %q would exceed 64 bits: put a number that is closer to 0", amount, r.Key)
	}
	if r.Bound != nil && (amount < 0 && sum < *r.Bound || amount > 0 && sum > *r.Bound) {
		e := api.Errorf(api.KindCompareFailed, "adding %d to key %q would cross the bound %d", amount, r.Key, *r.Bound)
		e.ModRevision = prev.Mod
		return nil, e
	}
	return strconv.AppendInt(nil, sum, 10), nil
}

// numberOf parses the value of a counter, which may end with a line break.
func numberOf(rec *stored.Record) (n int64, ok bool) {
	if rec.Size > numberBytesMax {
		return 0, false
	}
	digits := bytes.TrimSuffix(bytes.TrimSuffix(rec.Value, []byte("\n")), []byte("\r"))
	n, err := strconv.ParseInt(string(digits), 10, 64)
	return n, err == nil
}

// SumBytes returns an upper bound of the bytes of values that a command's additions write. Its log entry does not contain them.
func SumBytes(c *command.Command) (size int) {
	anyPut(c, func(r *kvpb.PutRequest) bool {
		if r.Add != nil {
			size += sumBytesMax
		}
		return false
	})
	return size
}
