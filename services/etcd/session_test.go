package etcd

import (
	"log/slog"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/core/auth"
)

// A certificate's stream gets a session token, also after a password change has revoked the
// cached one.
func TestCertificateSessions(t *testing.T) {
	s, ctx := startStack(t), testContext(t)
	addUsers(t, s.etcd)
	enable(t, s.etcd)
	root := logIn(t, s.address, "root")
	l := &logins{store: connect(ctx, Config{NATS: s.nats, Key: testKey, Logger: slog.New(slog.DiscardHandler)})}
	defer l.store.Close()
	for changes := range 2 {
		acting, err := l.enterVerified(ctx, "ann")
		if err == nil {
			err = l.store.needLogin(acting)
		}
		if err != nil {
			t.Fatalf("after %d password changes: %v", changes, err)
		}
		if expiry := time.Unix(auth.Expiry(client.TokenOf(acting)), 0); expiry.Before(time.Now().AddDate(100, 0, 0)) {
			t.Errorf("the stream's token expires at %v", expiry)
		}
		must.OK(t, must.Err(root.UserChangePassword(ctx, "ann", "new")))
	}
}
