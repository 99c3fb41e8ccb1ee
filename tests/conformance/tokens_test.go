package conformance

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	tokenUser = "ci:app"
	tokenLife = 4 * time.Second
)

// tokenExpiry keeps a watch, a view and a lock open while three workload tokens expire. As in a
// pod, the file has a newer token by then.
func tokenExpiry(s *scene) error {
	issuer := issuertest.Start(s.t)
	s.cluster.Nodes[0].Restart("--issuers-file", must.TempFile(s.t, "issuers.yaml", issuer.Entry("ci")))
	s.cluster.AwaitPut("the restart", s.admin, "/ready", nil)
	s.admin = s.cluster.EnableUsers(client.AddUser(&client.Login{Name: tokenUser}), client.AddRole("app"),
		client.GrantSpan("app", client.MayReadWrite, client.Prefix("/")), client.GrantRole(tokenUser, "app"))

	// The first token lasts long enough for a slow start, so the test closes its connection.
	file := must.TempFile(s.t, "token", issuer.Token("app", nil))
	a := s.startApplication(lockName, command{Servers: s.cluster.URLs[0], TokenFile: file})
	rotate := func() error {
		return atomicfile.Replace(file, []byte(issuer.Token("app", issuertest.Claims{"exp": time.Now().Add(tokenLife).Unix()})))
	}
	must.OK(s.t, rotate())
	waittest.Run(s.t, func(ctx context.Context) (err error) {
		for err == nil && wait.Sleep(ctx, 200*time.Millisecond) {
			err = rotate()
		}
		return err
	})
	connections := s.awaitOtherConnections(nil)
	for _, id := range connections {
		must.OK(s.t, s.admin.Disconnect(s.ctx, id))
	}
	connections = s.awaitOtherConnections(connections)
	for n := range 3 {
		connections = s.awaitOtherConnections(connections)
		if err := s.judgeApplication(a, fmt.Sprint("expiry ", n+1)); err != nil {
			return err
		}
	}
	return nil
}

// awaitOtherConnections returns the ids of tokenUser's connections, once it has some and none of the old ones.
func (s *scene) awaitOtherConnections(old []string) (ids []string) {
	s.t.Helper()
	s.cluster.Until("a new connection", func(ctx context.Context) bool {
		found, _ := s.admin.Clients(ctx, &kvpb.ClientsRequest{User: tokenUser}) // after an error, it asks again
		ids = nil
		for _, c := range found.GetConnections() {
			if slices.Contains(old, c.Id) {
				return false
			}
			ids = append(ids, c.Id)
		}
		return len(ids) > 0
	})
	return ids
}
