package mvcc

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var errNoVersions = api.Errorf(api.KindUnavailable, "retained versions are not available")

// Retention lists the retention rules.
func (p *Published) Retention(*kvpb.RetentionListRequest) (*kvpb.RetentionResponse, error) {
	return nil, errNoVersions
}

// Versions returns the changes of a range, newest first.
func (p *Published) Versions(*kvpb.VersionsRequest) (*kvpb.VersionsResponse, error) {
	return nil, errNoVersions
}

// RangeAt reads a range as of a revision or a time.
func (p *Published) RangeAt(*kvpb.RangeAtRequest) (*kvpb.RangeAtResponse, error) {
	return nil, errNoVersions
}
