package status

import (
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// allowsAnonymous reports whether authentication is known to be disabled. A node that is catching up cannot know that.
func (s *Reporter) allowsAnonymous() bool { return s.Raft.State().Judge == nil && !s.Raft.Behind() }

// openListeners returns the listeners beyond loopback that accept anonymous writes while authentication
// is disabled: this node's, and those of the gateways connected to it.
func (s *Reporter) openListeners() []string {
	open := slices.Clone(s.Exposed)
	for _, address := range s.Clients.OpenGateways() {
		open = append(open, "gateway "+address)
	}
	return open
}

// warnIfOpen logs a warning about this node's listeners that accept anonymous writes from other hosts. It does so once the node
// is ready, and again whenever authentication is disabled.
func (s *Reporter) warnIfOpen() {
	for warned, more := false, len(s.Exposed) > 0; more; more = wait.Idle(s.ctx, time.Second) {
		if s.Readiness() == nil {
			open := s.allowsAnonymous()
			if open && !warned {
				s.Log.Warn("anonymous clients can read and write every key: "+api.OpenListenerAdvice, "listeners", strings.Join(s.Exposed, ", "))
			}
			warned = open
		}
	}
}
