package server

import (
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

func rangeAt(p *mvcc.Published, ask *kvpb.RangeAtRequest) (*kvpb.RangeAtResponse, error) {
	return p.RangeAt(ask, time.Now().UnixNano())
}

// changeRetention proposes a change of a retention rule, or a purge. Older nodes would stop at
// such a command.
func (s *Server) changeRetention(r *request) {
	if err := s.Raft.State().RequireRetention(); err != nil {
		r.Fail(err)
		return
	}
	s.write(r)
}
