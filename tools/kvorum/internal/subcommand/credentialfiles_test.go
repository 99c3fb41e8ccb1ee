package subcommand

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
)

func TestPostQuantumNkeyFileIsRefused(t *testing.T) {
	key := must.In(t).Get(nkeys.CreatePairWithAlg(nkeys.PrefixByteUser, nkeys.AlgMLDSA44))
	_, err := NkeyLogin(must.TempFile(t, "key", must.In(t).Get(key.Seed())))
	if err == nil || !strings.Contains(err.Error(), "only Ed25519") {
		t.Errorf("%v, want a refusal that names the supported algorithm", err)
	}
}

func TestNkeyFileIsReadAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	old, rotated := must.In(t).Get(nkeys.CreateUser()), must.In(t).Get(nkeys.CreateUser())
	accepting := func(key nkeys.KeyPair) *server.Server {
		return natstest.Start(t, &server.Options{Nkeys: []*server.NkeyUser{{Nkey: must.In(t).Get(key.PublicKey())}}})
	}
	before, after := accepting(old), accepting(rotated)
	must.OK(t, atomicfile.Replace(path, must.In(t).Get(old.Seed())))
	login := must.In(t).Get(NkeyLogin(path))
	c := connect.Client(t, before.ClientURL()+","+after.ClientURL(), client.NATS(nats.DontRandomize(), login))

	must.OK(t, atomicfile.Replace(path, must.In(t).Get(rotated.Seed())))
	before.Shutdown()
	waittest.Until(t, "a login with the new key", func() bool { return c.Conn().ConnectedServerId() == after.ID() })
	connect.Client(t, after.ClientURL(), client.NATS(login)) // as a second connection would
}
