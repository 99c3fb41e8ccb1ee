package command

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

func TestNkeyFileIsReadAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	old, rotated := must.Get(nkeys.CreateUser()), must.Get(nkeys.CreateUser())
	accepting := func(key nkeys.KeyPair) *server.Server {
		return natstest.Start(t, &server.Options{Nkeys: []*server.NkeyUser{{Nkey: must.Get(key.PublicKey())}}})
	}
	before, after := accepting(old), accepting(rotated)
	must.OK(t, atomicfile.Replace(path, must.Get(old.Seed())))
	login := must.Get(NkeyLogin(path))
	c := connect.Client(t, before.ClientURL()+","+after.ClientURL(), client.NATS(nats.DontRandomize(), login))

	must.OK(t, atomicfile.Replace(path, must.Get(rotated.Seed())))
	before.Shutdown()
	waittest.Until(t, "a login with the new key", func() bool { return c.Conn().ConnectedServerId() == after.ID() })
	connect.Client(t, after.ClientURL(), client.NATS(login)) // as a second connection would
}

func TestTokenFileIsReadAgain(t *testing.T) {
	path := must.TempFile(t, "token", "\ufefffirst\r\n")
	var o nats.Options
	must.OK(t, must.Get(tokenLogin(path))(&o))
	for _, step := range [][2]string{{"first", "first"}, {"second\n", "second"}, {"", "second"}} {
		must.WriteFile(t, path, step[0])
		if got := o.TokenHandler(); got != step[1] {
			t.Errorf("with %q in the file, the token is %q", step[0], got)
		}
	}
	for content, want := range map[string]string{"": "one line", "Bearer x": "one line", strings.Repeat("x", 16_385): "more than 16384"} {
		if _, err := tokenLogin(must.TempFile(t, "token", content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %q", content, err, want)
		}
	}
}
