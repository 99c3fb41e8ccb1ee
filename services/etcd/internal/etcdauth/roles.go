package etcdauth

import (
	"cmp"
	"context"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

func (s *Server) RoleAdd(ctx context.Context, r *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	if r.Name == "" {
		return nil, cmp.Or(s.store.NeedRoot(ctx), rpctypes.ErrGRPCRoleEmpty)
	}
	h, err := s.change(ctx, client.AddRole(r.Name))
	return &pb.AuthRoleAddResponse{Header: h}, err
}

func (s *Server) RoleDelete(ctx context.Context, r *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	h, err := s.change(ctx, client.DeleteRole(r.Role))
	return &pb.AuthRoleDeleteResponse{Header: h}, err
}

func (s *Server) role(ctx context.Context, name string) (*kvpb.Role, *pb.ResponseHeader, error) {
	if name == "" { // an empty name would list all roles
		return nil, nil, cmp.Or(s.store.NeedRoot(ctx), rpctypes.ErrGRPCRoleNotFound)
	}
	resp, h, err := s.list(ctx, "", name)
	if err == nil && len(resp.Roles) != 1 {
		err = rpctypes.ErrGRPCRoleNotFound
	}
	if err != nil {
		return nil, nil, err
	}
	return resp.Roles[0], h, nil
}

func (s *Server) RoleGet(ctx context.Context, r *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	role, h, err := s.role(ctx, r.Role)
	resp := &pb.AuthRoleGetResponse{Header: h}
	if role.GetName() == upstream.RootRole {
		resp.Perm = []*authpb.Permission{everything}
		return resp, err
	}
	for _, p := range role.GetPermissions() {
		resp.Perm = append(resp.Perm, &authpb.Permission{PermType: authpb.Permission_Type(p.Access), Key: p.Key, RangeEnd: p.RangeEnd})
	}
	return resp, err
}

func (s *Server) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	all, h, err := s.list(ctx, "", "")
	resp := &pb.AuthRoleListResponse{Header: h}
	for _, r := range all.Roles {
		resp.Roles = append(resp.Roles, r.Name)
	}
	return resp, err
}

func (s *Server) RoleGrantPermission(ctx context.Context, r *pb.AuthRoleGrantPermissionRequest) (*pb.AuthRoleGrantPermissionResponse, error) {
	switch {
	case r.Perm == nil:
		return nil, cmp.Or(s.store.NeedRoot(ctx), rpctypes.ErrGRPCPermissionNotGiven)
	case !isRange(r.Perm.Key, r.Perm.RangeEnd):
		return nil, cmp.Or(s.store.NeedRoot(ctx), rpctypes.ErrGRPCInvalidAuthMgmt)
	}
	h, err := s.change(ctx, &kvpb.AuthChange{Change: &kvpb.AuthChange_Grant{Grant: &kvpb.RolePermission{Role: r.Name, Permission: &kvpb.Permission{
		Access: kvpb.Permission_Access(r.Perm.PermType), Key: r.Perm.Key, RangeEnd: r.Perm.RangeEnd}}}})
	return &pb.AuthRoleGrantPermissionResponse{Header: h}, err
}

func (s *Server) RoleRevokePermission(ctx context.Context, r *pb.AuthRoleRevokePermissionRequest) (*pb.AuthRoleRevokePermissionResponse, error) {
	if !isRange(r.Key, r.RangeEnd) { // no role can have a permission for an invalid range
		if err := s.store.NeedRoot(ctx); err != nil {
			return nil, err
		}
		_, _, err := s.role(ctx, r.Role)
		return nil, cmp.Or(err, rpctypes.ErrGRPCPermissionNotGranted)
	}
	h, err := s.change(ctx, &kvpb.AuthChange{Change: &kvpb.AuthChange_Revoke{Revoke: &kvpb.RolePermission{Role: r.Role, Permission: &kvpb.Permission{
		Key: r.Key, RangeEnd: r.RangeEnd}}}})
	return &pb.AuthRoleRevokePermissionResponse{Header: h}, err
}
