package server

// changeQuota proposes a command that sets a quota. Older nodes would stop at it.
func (s *Server) changeQuota(r *request) {
	if err := s.Raft.State().RequireQuotas(); err != nil {
		r.Fail(err)
		return
	}
	s.write(r)
}
