package subcommand

import (
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
)

func TestLoginEnvironment(t *testing.T) {
	for variable, value := range map[string]string{caFileVariable: "ca", certFileVariable: "cert", keyFileVariable: "key", secretFileVariable: "secret"} {
		t.Setenv(variable, value)
	}
	files := certs.Files{CA: "ca", Cert: "cert", Key: "key"}
	for name, c := range map[string]struct {
		flags, want  login
		server, user string
	}{
		"no flags":      {want: login{TLS: files, secretFile: "secret"}},
		"--user":        {flags: login{User: "alice"}, want: login{TLS: files, User: "alice"}},
		"--nkey-file":   {flags: login{nkeyFile: "own"}, want: login{TLS: files, nkeyFile: "own"}},
		"--secret-file": {flags: login{secretFile: "own"}, want: login{TLS: files, secretFile: "own"}},
		"--cert-file":   {flags: login{TLS: certs.Files{Cert: "own"}}, want: login{TLS: certs.Files{CA: "ca", Cert: "own"}}},
		"--ca-file":     {flags: login{TLS: certs.Files{CA: "own"}}, want: login{TLS: certs.Files{CA: "own", Cert: "cert", Key: "key"}, secretFile: "secret"}},
		"KVORUM_USER":   {user: "alice:x", want: login{TLS: files, User: "alice:x"}},
		"user in URL":   {server: "nats://alice:x@127.0.0.1:4222", want: login{TLS: files}},
	} {
		t.Setenv(UserVariable, c.user)
		got := c.flags
		got.applyEnvironment(c.server)
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
