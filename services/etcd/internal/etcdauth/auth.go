package etcdauth

import (
	"cmp"
	"context"
	"encoding/base64"
	"log/slog"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// Server implements the Auth service. The methods for roles are in roles.go. As in etcd, a caller who lacks the permission for a
// request gets a permission error, even if the request is also invalid.
type Server struct {
	store *upstream.Store
	log   *slog.Logger
	keyed bool // the nodes know this gateway: see etcd.Config.Key
	pb.UnsafeAuthServer
}

// NewServer returns the Auth service of a gateway. keyed says that the gateway has the cluster's key.
func NewServer(st *upstream.Store, log *slog.Logger, keyed bool) *Server {
	return &Server{store: st, log: log, keyed: keyed}
}

var (
	// ErrNoKey refuses to enable authentication through a gateway that would then be locked out.
	ErrNoKey = status.Error(codes.FailedPrecondition, "kvorum: this gateway cannot authenticate users: restart all gateways with --secret-file, then enable authentication")
	errHash  = status.Error(codes.InvalidArgument, "kvorum: hashedPassword is not the base64 form of a bcrypt hash")
)

// change applies changes of users and roles, and logs a warning if some nodes have not applied them yet.
func (s *Server) change(ctx context.Context, changes ...*kvpb.AuthChange) (*pb.ResponseHeader, error) {
	resp := new(kvpb.AuthChangeResponse)
	h, err := s.store.Call(ctx, api.SubjectAuthChange, &kvpb.AuthChangeRequest{Changes: changes}, resp)
	if len(resp.Behind) > 0 {
		s.log.Warn("some nodes are lagging: until they apply this change of users or roles, they allow reads with the old permissions", "nodes", resp.Behind)
	}
	return h, err
}

func (s *Server) list(ctx context.Context, user, role string) (*kvpb.AuthListResponse, *pb.ResponseHeader, error) {
	resp := new(kvpb.AuthListResponse)
	h, err := s.store.Call(ctx, api.SubjectAuthList, &kvpb.AuthListRequest{User: user, Role: role}, resp)
	return resp, h, err
}

func (s *Server) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	resp := new(kvpb.AuthStatusResponse)
	from, err := s.store.Exchange(ctx, api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, resp)
	if err != nil {
		return nil, convert.Error(ctx, err)
	}
	return &pb.AuthStatusResponse{Header: s.store.Header(from, from.Revision), Enabled: resp.Enabled, AuthRevision: resp.AuthRevision}, nil
}

// AuthEnable enables authentication, which makes the nodes close all connections, including this gateway's. If the gateway
// retries the request after that, the nodes refuse the retry because it has no token. In that case, AuthEnable checks whether the
// first attempt has taken effect. Before it returns, it waits until the nodes recognize the gateway again.
func (s *Server) AuthEnable(ctx context.Context, _ *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	if !s.keyed {
		return nil, ErrNoKey
	}
	before, err := s.AuthStatus(ctx, nil)
	if err != nil {
		return nil, err
	}
	h, err := s.change(ctx, client.EnableUsers())
	if err == nil || err == convert.ErrNoToken {
		s.store.Guarded.Store(true)                        // new watches are authorized at once
		_, _ = loginByCertificate(ctx, s.store, "gateway") // waits until the nodes recognize the gateway; the user need not exist
	}
	if err == convert.ErrNoToken && !before.Enabled {
		now, err := s.AuthStatus(ctx, nil)
		if err == nil && !now.Enabled {
			err = convert.ErrNoToken
		}
		return &pb.AuthEnableResponse{Header: now.GetHeader()}, err
	}
	return &pb.AuthEnableResponse{Header: h}, err
}

// AuthDisable disables authentication. If users and roles have never been changed, there is nothing to do.
func (s *Server) AuthDisable(ctx context.Context, _ *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	if now, err := s.AuthStatus(ctx, nil); err == nil && now.AuthRevision <= 1 {
		return &pb.AuthDisableResponse{Header: now.Header}, nil
	}
	h, err := s.change(ctx, client.DisableUsers())
	return &pb.AuthDisableResponse{Header: h}, err
}

// Authenticate logs a user in by password. It ignores any token that the call presents.
func (s *Server) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	resp := new(kvpb.LoginResponse)
	from, err := s.store.Exchange(client.Acting(ctx, ""), api.SubjectLogin, &kvpb.LoginRequest{Name: r.Name, Password: r.Password}, resp)
	switch {
	case api.KindOf(err) == api.KindBadRequest: // no user can have that name or password
		return nil, rpctypes.ErrGRPCAuthFailed
	case err != nil:
		return nil, convert.Error(ctx, err)
	}
	return &pb.AuthenticateResponse{Header: s.store.Header(from, from.Revision), Token: resp.Token}, nil
}

func (s *Server) UserAdd(ctx context.Context, r *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	if r.Name == "" {
		return nil, cmp.Or(s.store.NeedRoot(ctx), rpctypes.ErrGRPCUserEmpty)
	}
	login := &client.Login{Name: r.Name}
	if !r.Options.GetNoPassword() {
		if err := setPassword(login, r.Password, r.HashedPassword); err != nil {
			return nil, err
		}
	}
	h, err := s.change(ctx, client.AddUser(login))
	return &pb.AuthUserAddResponse{Header: h}, err
}

// setPassword puts a password into l, for the nodes to hash. If password is empty, it uses the hash that the client has sent.
func setPassword(l *client.Login, password, hashed string) (err error) {
	l.Password = password
	if password == "" {
		l.PasswordHash, err = base64.StdEncoding.DecodeString(hashed)
	}
	if err != nil {
		return errHash
	}
	return nil
}

func (s *Server) UserDelete(ctx context.Context, r *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	h, err := s.change(ctx, client.DeleteUser(r.Name))
	return &pb.AuthUserDeleteResponse{Header: h}, err
}

// UserChangePassword changes a user's password. It keeps the user's NKeys, which etcd's API does not know.
func (s *Server) UserChangePassword(ctx context.Context, r *pb.AuthUserChangePasswordRequest) (*pb.AuthUserChangePasswordResponse, error) {
	u, _, err := s.user(ctx, r.Name)
	if err != nil {
		return nil, err
	}
	login := &client.Login{Name: r.Name, Nkeys: u.Nkeys}
	if err := setPassword(login, r.Password, r.HashedPassword); err != nil {
		return nil, err
	}
	h, err := s.change(ctx, client.SetLogin(login))
	return &pb.AuthUserChangePasswordResponse{Header: h}, err
}

func (s *Server) user(ctx context.Context, name string) (*kvpb.User, *pb.ResponseHeader, error) {
	if name == "" { // an empty name would list all users
		return nil, nil, cmp.Or(s.store.NeedRoot(ctx), rpctypes.ErrGRPCUserNotFound)
	}
	resp, h, err := s.list(ctx, name, "")
	if err == nil && len(resp.Users) != 1 {
		err = rpctypes.ErrGRPCUserNotFound
	}
	if err != nil {
		return nil, nil, err
	}
	return resp.Users[0], h, nil
}

func (s *Server) UserGet(ctx context.Context, r *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	if r.Name == "" && client.TokenOf(ctx) == "" { // as in etcd: users may get themselves, and an anonymous caller has the empty name
		return nil, rpctypes.ErrGRPCUserNotFound
	}
	u, h, err := s.user(ctx, r.Name)
	return &pb.AuthUserGetResponse{Header: h, Roles: u.GetRoles()}, err
}

func (s *Server) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	all, h, err := s.list(ctx, "", "")
	resp := &pb.AuthUserListResponse{Header: h}
	for _, u := range all.Users {
		resp.Users = append(resp.Users, u.Name)
	}
	return resp, err
}

func (s *Server) UserGrantRole(ctx context.Context, r *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	h, err := s.change(ctx, client.GrantRole(r.User, r.Role))
	return &pb.AuthUserGrantRoleResponse{Header: h}, err
}

func (s *Server) UserRevokeRole(ctx context.Context, r *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	h, err := s.change(ctx, client.RevokeRole(r.Name, r.Role))
	return &pb.AuthUserRevokeRoleResponse{Header: h}, err
}

// isRange reports whether key and end are a valid range for a permission: a single key, the keys from key up to a later end, or
// all keys from key on.
func isRange(key, end []byte) bool {
	return len(key) > 0 && !keyspace.Empty(key, end)
}

// everything is the permission that etcd reports for the root role.
var everything = &authpb.Permission{PermType: authpb.Permission_READWRITE, RangeEnd: []byte{0}}
