package etcdadmin

import (
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

func text(err error) string {
	s := status.Convert(err)
	return fmt.Sprint(s.Code(), " ", s.Message())
}

func TestRefusedChanges(t *testing.T) {
	for _, c := range []struct {
		kind   api.Kind
		notYet error
		want   string
	}{
		{api.KindUnavailable, nil, "Unavailable kvorum: why"},
		{api.KindUnavailable, rpctypes.ErrGRPCLearnerNotReady, text(rpctypes.ErrGRPCLearnerNotReady)},
		{api.KindNotFound, nil, text(rpctypes.ErrGRPCMemberNotFound)},
		{api.KindNoLeader, nil, text(rpctypes.ErrGRPCNoLeader)},
		{api.KindTimeout, rpctypes.ErrGRPCLearnerNotReady, text(rpctypes.ErrGRPCTimeout)},
	} {
		err := memberChange{notYet: c.notYet}.refused(fmt.Errorf("%w (more)", api.Errorf(c.kind, "why")))
		if got := text(convert.Error(t.Context(), err)); got != c.want {
			t.Errorf("%s: %s, want %s", c.kind, got, c.want)
		}
	}
}
