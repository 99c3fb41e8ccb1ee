package client

import (
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Limits bound the resources that one user may use. A field of 0 means no limit.
type Limits = kvpb.Limits

// SetLimits replaces all limits of a user; nil removes them. They apply while authentication is enabled. A request that exceeds a
// limit fails with ErrOverloaded.
func SetLimits(user string, l *Limits) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_SetLimits{SetLimits: &kvpb.UserLimits{User: user, Limits: l}}}
}

// Clients measures for one second the load that users and connections cause on all nodes, and returns them with the highest load
// first. A nil request asks for the top 100 users and the top 100 connections. It needs the role root.
func (c *Client) Clients(ctx context.Context, req *kvpb.ClientsRequest) (*kvpb.ClientsResponse, error) {
	var resp kvpb.ClientsResponse
	if err := c.Call(ctx, api.SubjectClients, req, &resp); err != nil {
		return nil, err
	}
	return &resp, nil
}

// Disconnect closes the connection with an id from Clients; the error is ErrNotFound if there is
// none. Most programs reconnect at once. It needs the role root.
func (c *Client) Disconnect(ctx context.Context, id string) error {
	return c.Call(ctx, api.SubjectDisconnect, &kvpb.DisconnectRequest{Id: id}, new(kvpb.DisconnectResponse))
}
