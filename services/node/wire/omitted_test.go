package wire

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestOmittedValueDiffersFromEmptyValue(t *testing.T) {
	for omitted, want := range map[bool]string{true: "true", false: ""} {
		r := Request{Ask: &kvpb.DeleteRangeRequest{PrevKv: true}, form: formValue}
		a, err := r.Result(mvcc.Result{Response: &kvpb.DeleteRangeResponse{Deleted: 1}, Duplicate: true, Omitted: omitted})
		if err != nil || a.Header.Get(api.HeaderOmitted) != want {
			t.Errorf("omitted %v: %v, %v", omitted, a.Header, err)
		}
	}
}
