package server

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// hashing runs fn in a goroutine, with a context that ends when the client stops waiting. source is
// the request's share of password hashing: its sender.
func (s *Server) hashing(r *request, fn func(ctx context.Context, source string)) {
	source := r.Sender().Name
	if r.Sender().New() {
		source = ""
	}
	go func() {
		ctx, cancel := context.WithTimeout(s.ctx, r.Left())
		defer cancel()
		fn(ctx, source)
	}()
}

func (s *Server) login(r *request) {
	s.hashing(r, func(ctx context.Context, source string) {
		resp, err := s.Auth.Login(ctx, r.From, source, r.Msg.Header, r.Parsed.Ask.(*kvpb.LoginRequest))
		r.answer(resp, s.Raft.State().Revision, err)
	})
}

// changeAuth proposes a change of users and roles, after hashing its passwords. The reply waits
// until all members enforce the change, or names those that do not.
func (s *Server) changeAuth(r *request) {
	if s.Raft.State().Roster.GetVersion() < roster.VersionAuth {
		r.Fail(mvcc.ErrNoUsersYet) // from the log, this would be remembered for the request's id
		return
	}
	if err := mvcc.RequireLimits(s.Raft.State().Roster, r.Parsed.Ask.(*kvpb.AuthChangeRequest)); err != nil {
		r.Fail(err)
		return
	}
	r.later = func(res mvcc.Result) {
		go func() {
			if resp, ok := res.Response.(*kvpb.AuthChangeResponse); ok {
				resp.Behind = s.Enforcer.Lagging(s.ctx)
			}
			r.Done(res)
		}()
	}
	s.hashing(r, func(ctx context.Context, source string) {
		ask := r.Parsed.Ask.(*kvpb.AuthChangeRequest)
		verified, err := s.Auth.VerifyOwnLogin(ctx, r.From, r.Parsed.Principal, source, r.Msg.Header, ask)
		if err == nil {
			err = s.Auth.Seal(ctx, source, ask)
		}
		if err == nil {
			r.Parsed.VerifiedSince = verified
			err = r.Parsed.PlanAuth()
		}
		if err != nil {
			r.Fail(err)
			return
		}
		s.write(r)
	})
}

func (s *Server) authStatus(r *request) {
	s.authorize(r, func() {
		p := s.Raft.State()
		resp := &kvpb.AuthStatusResponse{Enabled: p.Judge != nil, AuthRevision: p.Auth.Settings.Revision, User: p.Judge.Name(r.Parsed.Principal)}
		user := p.Judge.User(r.Parsed.Principal)
		resp.Limits = user.GetLimits()
		if proto.Size(resp.Limits) == 0 || r.From == auth.Gateway {
			r.answer(resp, p.Revision, nil)
			return
		}
		resp.Leases = p.LeasesOf(user)
		go func() {
			resp.Connections, resp.Watches = s.Usage.Held(r.Parsed.Principal)
			r.answer(resp, p.Revision, nil)
		}()
	})
}
