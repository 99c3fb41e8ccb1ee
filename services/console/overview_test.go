package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestOverviewWarnsOfAGatewayWithALogin(t *testing.T) {
	s := start(t)
	s.enableUsers()
	gateway := must.In(t).Get(nats.Connect(s.cfg.NATS, nats.UserInfo("alice", "wonder"), nats.Name(api.OpenGatewayPrefix+"192.0.2.1:2379")))
	defer gateway.Close()

	b := s.browser()
	b.done(b.open(http.StatusOK, "/login?next=%2F"), "user", "alice", "password", "wonder")
	page := b.open(http.StatusOK, "/")
	must.Equal(t, strings.Contains(page, "anonymous etcd clients have all permissions"), true)
	must.Equal(t, strings.Contains(page, "gateway 192.0.2.1:2379"), true)
	lacks(t, page, "can read and write every key")
}
