package etcd

import (
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fakeUsers are the users of fake nodes, which authorize as real ones do, and keep passwords as
// they come. Every connection is a gateway's.
type fakeUsers struct {
	mu     sync.Mutex
	state  *auth.State
	logins int // for certificates
}

// requests of the subjects that need more than a login.
func requestOf(subject string) proto.Message {
	switch subject {
	case api.SubjectRange:
		return new(kvpb.RangeRequest)
	case api.SubjectMemberList:
		return new(kvpb.MemberListRequest)
	case api.SubjectAuthChange:
		return new(kvpb.AuthChangeRequest)
	}
	return new(kvpb.MoveLeaderRequest) // root's
}

// authorize refuses what the user may not ask for whose token comes with a request.
func (u *fakeUsers) authorize(m *nats.Msg) *kvpb.Error {
	u.mu.Lock()
	defer u.mu.Unlock()
	view := auth.NewView(u.state)
	token := m.Header.Get(api.HeaderToken)
	free := strings.HasPrefix(m.Subject, api.SubjectStatus) || m.Subject == api.SubjectAuthStatus || m.Subject == api.SubjectLogin
	if view == nil || token == "" && free {
		return nil
	}
	user, err := view.Holder(token, time.Now().Unix())
	if err == nil && !free && m.Subject != api.SubjectAuthList {
		req := requestOf(m.Subject)
		if err = proto.Unmarshal(m.Data, req); err == nil {
			err = view.Permit(auth.ID(user), auth.Needs(req, false), nil)
		}
	}
	return wireError(err)
}

func wireError(err error) *kvpb.Error {
	if err == nil {
		return nil
	}
	return &kvpb.Error{Kind: string(api.KindOf(err)), Message: err.Error()}
}

func (u *fakeUsers) change(m *nats.Msg) proto.Message {
	u.mu.Lock()
	defer u.mu.Unlock()
	req := new(kvpb.AuthChangeRequest)
	if err := proto.Unmarshal(m.Data, req); err != nil {
		return wireError(err)
	}
	for _, c := range req.Changes {
		for _, l := range []*kvpb.Login{c.GetAddUser(), c.GetSetLogin()} {
			if l.GetPassword() != "" {
				l.PasswordHash = []byte(l.Password)
			}
		}
		if c.GetEnable() != nil {
			c.GetEnable().TokenKey = []byte("key")
		}
	}
	next, _, err := auth.Change(u.state, req)
	if err != nil {
		return wireError(err)
	}
	u.state = next
	return &kvpb.AuthChangeResponse{Enabled: next.Settings.Enabled, AuthRevision: next.Settings.Revision}
}

func (u *fakeUsers) list(m *nats.Msg) proto.Message {
	u.mu.Lock()
	defer u.mu.Unlock()
	req := new(kvpb.AuthListRequest)
	err := proto.Unmarshal(m.Data, req)
	if view := auth.NewView(u.state); view != nil && err == nil {
		user, _ := view.Holder(m.Header.Get(api.HeaderToken), time.Now().Unix()) // authorize has looked
		err = view.MayList(auth.ID(user), req.User, req.Role)
	}
	if err != nil {
		return wireError(err)
	}
	resp, err := u.state.List(req)
	if err != nil {
		return wireError(err)
	}
	return resp
}

func (u *fakeUsers) status(*nats.Msg) proto.Message {
	u.mu.Lock()
	defer u.mu.Unlock()
	return &kvpb.AuthStatusResponse{Enabled: u.state.Settings.Enabled, AuthRevision: u.state.Settings.Revision}
}

func (u *fakeUsers) login(m *nats.Msg) proto.Message {
	u.mu.Lock()
	defer u.mu.Unlock()
	view, req := auth.NewView(u.state), new(kvpb.LoginRequest)
	if view == nil {
		return &kvpb.Error{Kind: string(api.KindAuthNotEnabled)}
	}
	if err := proto.Unmarshal(m.Data, req); err != nil {
		return wireError(err)
	}
	if req.Name == "" { // like a node without session tokens
		return &kvpb.Error{Kind: string(api.KindBadRequest)}
	}
	if req.Certificate {
		u.logins++
	}
	user := u.state.Users[req.Name]
	if user == nil || !req.Certificate && (req.Password == "" || string(user.Password) != req.Password) {
		return &kvpb.Error{Kind: string(api.KindLoginFailed)}
	}
	return &kvpb.LoginResponse{Token: view.Token(user, time.Now().Add(time.Hour).Unix()), LeftMillis: time.Hour.Milliseconds()}
}
