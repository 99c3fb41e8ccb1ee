package server

import (
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// foundingPoll is how often a read checks whether a new cluster has its version.
const foundingPoll = 20 * time.Millisecond

// versionRefusal returns the error for an operation while the cluster version is too low to serve clients, or nil. What an operator
// needs to raise the version, or to save the data, always works. So do polls for events, which services start by themselves. The parts
// of a batch are checked one by one.
func (s *Server) versionRefusal(op *wire.Operation) *api.Error {
	err := s.CheckVersion()
	if err == nil {
		return nil
	}
	switch group, _, _ := strings.Cut(op.Name, "-"); {
	case group == "member", group == "feed", group == "batch", op.Name == "move-leader", op.Name == "login", op.Name == "auth-status", op.Name == "backup":
		return nil
	}
	return err
}

// requireVersion refuses a request while the cluster version is too low for it. In a new cluster, that is normally over in a moment.
// A read then waits as it does for a leader. A write is refused, and its relay repeats it in its order.
func requireVersion(r *request) error {
	err := r.server.versionRefusal(r.op)
	switch {
	case err == nil:
		return nil
	case err.Kind == api.KindNoLeader && !r.op.Leader && time.Since(r.Began) < min(r.timeout, r.server.Timing.LeaderWait()):
		time.AfterFunc(foundingPoll, r.advance)
		return errHandedOver
	}
	return err
}
