package client

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Limits bound what one user may take. 0 is no limit.
type Limits = kvpb.Limits

// SetLimits replaces all limits of a user; nil removes them. They apply while authentication is
// enabled, and a request above one fails with ErrOverloaded.
func SetLimits(user string, l *Limits) *AuthChange {
	return &AuthChange{Change: &kvpb.AuthChange_SetLimits{SetLimits: &kvpb.UserLimits{User: user, Limits: l}}}
}

// nameSender tells the nodes which connection a user's request comes from, for Clients. The NATS
// server replaces the reply subject, which says that for anonymous clients.
func (c *Client) nameSender(m *nats.Msg) {
	if m.Header[api.HeaderSender] == nil && c.nc.AuthRequired() && len(m.Data) < c.maxPayload()/2 {
		c.senderOnce.Do(func() { c.sender[0] = fair.Inbox(c.nc.NewRespInbox()) })
		m.Header[api.HeaderSender] = c.sender[:]
	}
}

// errConnectionLimit is the error of Connect for NATS's refusal of a connection, or nil for another cause.
func errConnectionLimit(cause error, at string) *api.Error {
	if !strings.Contains(cause.Error(), nats.MAX_ACCOUNT_CONNECTIONS_ERR) {
		return nil
	}
	e := api.Errorf(api.KindOverloaded, "cannot connect to %s: the user has reached its limit of connections: close some, or have it raised with `kvorum user limit`", at)
	e.RetryAfter = usage.Interval
	return e
}

// Clients measures for a second what users and connections cost on all nodes, and returns the
// most expensive ones first. A nil request asks for the first 100 of each. It needs the role root.
func (c *Client) Clients(ctx context.Context, req *kvpb.ClientsRequest) (*kvpb.ClientsResponse, error) {
	var resp kvpb.ClientsResponse
	if err := c.Call(ctx, api.SubjectClients, req, &resp); err != nil {
		return nil, c.orTooOld(ctx, err, "a request about clients")
	}
	return &resp, nil
}

// Disconnect closes the connection with an id from Clients; the error is ErrNotFound if there is
// none. Most programs reconnect at once. It needs the role root.
func (c *Client) Disconnect(ctx context.Context, id string) error {
	err := c.Call(ctx, api.SubjectDisconnect, &kvpb.DisconnectRequest{Id: id}, new(kvpb.DisconnectResponse))
	return c.orTooOld(ctx, err, "a request about clients")
}
