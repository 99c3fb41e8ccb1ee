package status

import (
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
)

// allowsAnonymous reports whether authentication is disabled. A node that is catching up cannot know.
func (s *Reporter) allowsAnonymous() bool { return s.Raft.State().Judge == nil && !s.Raft.Behind() }

// openListeners returns the listeners beyond loopback that accept anonymous writes: this node's,
// and those of the gateways connected to it. Once authentication is enabled, only the gateways
// remain that serve all their clients with their own login.
func (s *Reporter) openListeners() (open []string) {
	kind := "gateway "
	if s.allowsAnonymous() {
		open = slices.Clone(s.Exposed)
	} else if s.Raft.State().Judge != nil {
		kind = "gateway-with-login "
	}
	for _, address := range s.Clients.OpenGateways() {
		open = append(open, kind+address)
	}
	return open
}

// warnIfOpen logs this node's open listeners once it is ready, and again whenever authentication
// is disabled.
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
