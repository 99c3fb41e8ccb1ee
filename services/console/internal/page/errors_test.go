package page

import (
	"context"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestCauseHasNoInternalText(t *testing.T) {
	offline := api.Errorf(api.KindUnavailable, "not connected")
	must.Equal(t, Cause(fmt.Errorf("reading: %w (%w)", offline, context.DeadlineExceeded)), "reading: not connected")
	must.Equal(t, Cause(api.Errorf(api.KindTimeout, "no answer to kv.range")), "")
	must.Equal(t, Cause(context.DeadlineExceeded), "")
}
