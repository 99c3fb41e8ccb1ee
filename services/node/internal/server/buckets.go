package server

import "github.com/kvorum/kvorum/libs/core/roster"

// changeBucket proposes a command about a bucket. Older nodes would stop at such a command.
func (s *Server) changeBucket(r *request) {
	if err := roster.Require(s.Raft.State().Roster, roster.Version3, "a bucket"); err != nil {
		r.Fail(err)
		return
	}
	s.write(r)
}
