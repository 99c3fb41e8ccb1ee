package etcd

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
)

// A certificate's stream gets a session token, also after a password change has revoked the
// cached one.
func TestCertificateSessions(t *testing.T) {
	t.Parallel()
	s, ctx := startStack(t), testContext(t)
	addUsers(t, s.etcd)
	enable(t, s.etcd)
	root := logIn(t, s.address, "root")
	st := connect(ctx, Config{NATS: s.nats, Key: testKey, Logger: slog.New(slog.DiscardHandler)})
	defer st.Client.Close()
	logins := etcdauth.NewLogins(st)
	certificate := &x509.Certificate{Subject: pkix.Name{CommonName: "ann"}}
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{certificate}, VerifiedChains: [][]*x509.Certificate{{certificate}}}
	asAnn := peer.NewContext(ctx, &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}})
	for changes := range 2 {
		acting, _, err := logins.StreamContext(asAnn)
		if err == nil {
			err = st.NeedLogin(acting)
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
