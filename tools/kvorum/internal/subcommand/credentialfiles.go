package subcommand

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
)

// reloading reads a file, and returns a function that yields the file's content, reading it again if it has changed. That
// function falls back to the content of the first read if the file is a pipe, or while it is missing or invalid.
func reloading[T any](path string, read func(string) (T, error)) (func() T, error) {
	before, _ := os.Stat(path) // nil on an error, in which case read fails too
	first, err := read(path)
	return func() T {
		if now, err := os.Stat(path); err == nil && now.Mode().IsRegular() && (!os.SameFile(now, before) || !now.ModTime().Equal(before.ModTime())) {
			if content, err := read(path); err == nil {
				return content
			}
		}
		return first
	}, err
}

// secretLogin returns the option that logs in with the cluster secret. A changed file is read again for each new connection.
func secretLogin(path string) (nats.Option, error) {
	secret, err := reloading(path, svc.ReadSecret)
	return nats.TokenHandler(func() string { return api.SecretToken("system", secret()) }), err
}

// NkeyLogin returns the option that logs in with an nkey. A changed file is read again for each new connection.
//
// nats.go has no callback for the public key. So the key is replaced directly in the connection's options, from
// ReconnectToServerCB. That callback runs before each attempt to reconnect, under the lock that guards the options.
func NkeyLogin(path string) (nats.Option, error) {
	current, err := reloading(path, readNkey)
	return func(o *nats.Options) error {
		var conn atomic.Pointer[nats.Conn]
		key := current()
		connected := o.ConnectedCB
		o.ConnectedCB = func(nc *nats.Conn) {
			conn.Store(nc)
			if connected != nil {
				connected(nc)
			}
		}
		o.ReconnectToServerCB = func([]nats.Server, nats.ServerInfo) (*nats.Server, time.Duration) {
			if nc := conn.Load(); nc != nil {
				key = current()
				nc.Opts.Nkey = key.public
			}
			return nil, 0 // nats.go chooses the server
		}
		return nats.Nkey(key.public, func(nonce []byte) ([]byte, error) { return key.pair.Sign(nonce) })(o)
	}, err
}

type userNkey struct {
	public string
	pair   nkeys.KeyPair
}

func readNkey(path string) (*userNkey, error) {
	text, err := input.ReadTextFile(path)
	if err != nil {
		return nil, fmt.Errorf("--nkey-file: %w", err)
	}
	pair, err := nkeys.ParseDecoratedUserNKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s contains no user nkey: %w", path, err)
	}
	if pair.Algorithm().IsPostQuantum() {
		return nil, fmt.Errorf("%s has a post-quantum nkey, but only Ed25519 is supported: create one with `kvorum user key`", path)
	}
	public, err := pair.PublicKey()
	return &userNkey{public, pair}, err
}
