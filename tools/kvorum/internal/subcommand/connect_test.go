package subcommand

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestPasswordFileIsReadForEachConnection(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	s := &Session{Login: login{User: "app", PasswordFile: file}}
	must.OK(t, os.WriteFile(file, []byte("first\n"), 0o600))
	var first, later nats.Options
	must.OK(t, must.In(t).Get(credentialsOption(t.Context(), s))(&first))
	must.OK(t, os.WriteFile(file, []byte("second\n"), 0o600))
	must.OK(t, must.In(t).Get(credentialsOption(t.Context(), s))(&later))
	for name, o := range map[string]nats.Options{"a reconnect": first, "a new client": later} {
		if _, password := o.UserInfo(); password != "second" {
			t.Errorf("%s has the password %q", name, password)
		}
	}
}
