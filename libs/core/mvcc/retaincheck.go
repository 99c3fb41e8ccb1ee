package mvcc

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// CheckVersions is Check for a request for versions.
func CheckVersions(r *kvpb.VersionsRequest) error {
	if e := checkKeys(r.GetKey(), r.GetRangeEnd(), new(int)); e != nil {
		return e
	}
	if min(r.Limit, r.MaxBytes, r.Before.GetRevision(), r.Before.GetSub()) < 0 {
		return api.Errorf(api.KindBadRequest, "limit, max_bytes and before must not be negative")
	}
	return nil
}

// CheckRangeAt is Check for a read as of a revision or a time.
func CheckRangeAt(r *kvpb.RangeAtRequest) error {
	if len(r.GetKey())+len(r.GetRangeEnd()) > 0 {
		if e := checkKeys(r.Key, r.RangeEnd, new(int)); e != nil {
			return e
		}
	}
	switch {
	case min(r.GetRevision(), r.GetTimeNanos(), r.GetLimit(), r.GetMaxBytes()) < 0:
		return api.Errorf(api.KindBadRequest, "revision, time, limit and max_bytes must not be negative")
	case (r.GetRevision() == 0) == (r.GetTimeNanos() == 0):
		return api.Errorf(api.KindBadRequest, "give either a revision or a time")
	}
	return nil
}

func checkRetain(r *kvpb.RetainRequest) *api.Error {
	switch {
	case len(r.GetPrefix()) == 0:
		return api.Errorf(api.KindBadKey, "the prefix is empty")
	case len(r.Prefix) > api.MaxKeyBytes:
		return api.Errorf(api.KindBadKey, "the prefix has %d bytes, more than %d", len(r.Prefix), api.MaxKeyBytes)
	case r.Versions < 0 || r.Versions > api.MaxRetainedVersions:
		return api.Errorf(api.KindBadRequest, "a rule keeps 1 to %d versions, not %d; 0 removes it", api.MaxRetainedVersions, r.Versions)
	case r.ForMillis < 0 || r.ForMillis > api.MaxRetainMillis:
		return api.Errorf(api.KindBadRequest, "an age limit of %d ms is out of range: must be 0 to %d ms", r.ForMillis, int64(api.MaxRetainMillis))
	case r.Versions == 0 && r.ForMillis > 0:
		return api.Errorf(api.KindBadRequest, "an age limit needs a number of versions")
	}
	return nil
}
