package cli_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// realm is a cluster's users and roles, which keeps passwords as they come.
type realm struct {
	mu    sync.Mutex
	state *auth.State
}

func newRealm(t *testing.T) (*realm, string) {
	r := &realm{state: auth.NewState()}
	return r, cluster(t, map[string]func(*nats.Msg) *nats.Msg{
		api.SubjectAuthStatus: func(*nats.Msg) *nats.Msg {
			r.mu.Lock()
			defer r.mu.Unlock()
			return answer(&kvpb.AuthStatusResponse{Enabled: r.state.Settings.Enabled, AuthRevision: r.state.Settings.Revision})
		},
		api.SubjectAuthChange: func(m *nats.Msg) *nats.Msg { return r.change(request(m, &kvpb.AuthChangeRequest{})) },
		api.SubjectAuthList:   func(m *nats.Msg) *nats.Msg { return r.list(request(m, &kvpb.AuthListRequest{})) },
	})
}

func (r *realm) change(req *kvpb.AuthChangeRequest) *nats.Msg {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range req.GetChanges() {
		for _, l := range []*kvpb.Login{c.GetAddUser(), c.GetSetLogin()} {
			if l != nil {
				l.PasswordHash = []byte(l.Password)
			}
		}
	}
	next, _, err := auth.Change(r.state, req)
	if err != nil {
		return refused(err)
	}
	r.state = next
	resp := &kvpb.AuthChangeResponse{Enabled: next.Settings.Enabled, AuthRevision: next.Settings.Revision}
	if req.GetChanges()[0].GetDeleteUser() != nil {
		resp.Behind = []string{"node-3"}
	}
	return answer(resp)
}

func (r *realm) list(req *kvpb.AuthListRequest) *nats.Msg {
	r.mu.Lock()
	defer r.mu.Unlock()
	resp, err := r.state.List(req)
	if err != nil {
		return refused(err)
	}
	return answer(resp)
}

func (r *realm) password(user string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if u := r.state.Users[user]; u != nil {
		return string(u.Password)
	}
	return ""
}

func file(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	must.OK(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func refused(err error) *nats.Msg {
	var e *api.Error
	if !errors.As(err, &e) {
		e = api.Errorf(api.KindInternal, "%v", err)
	}
	return refuse(e)
}

// TestUsersAndRoles: what an administrator does from the beginning, one line after the other.
func TestUsersAndRoles(t *testing.T) {
	r, url := newRealm(t)
	password, key := file(t, "s3cret\n"), filepath.Join(t.TempDir(), "backup.nk")
	code, public, stderr := run(t, "", "user", "key", key)
	public = strings.TrimSpace(public)
	seed, err := os.ReadFile(key)
	if err != nil || code != 0 || !nkeys.IsValidPublicUserKey(public) {
		t.Fatalf("exit code %d, %s %s, %v", code, public, stderr, err)
	}
	if pair, err := nkeys.FromSeed([]byte(strings.TrimSpace(string(seed)))); err != nil {
		t.Error(err)
	} else if p, _ := pair.PublicKey(); p != public {
		t.Errorf("the key of %s is %s", public, p)
	}
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v", info, err)
	}
	for _, c := range []struct {
		line           string
		code           int
		stdout, stderr string // stderr: what it contains
	}{
		{"user key " + key, 1, "", "exists"},
		{"auth status", 0, "ENABLED  REVISION  USER\nfalse    1         -\n", ""},
		{"role grant r read /home/{user}/ --prefix", 2, "", "only kvorum auth apply replaces {user}"},
		{"auth enable", 2, "", "--password-file"},
		{"auth enable --password-file " + password, 0, "", "--user root"},
		{"auth status", 0, "ENABLED  REVISION  USER\ntrue     3         -\n", ""},
		{"role add db", 0, "", ""},
		{"role grant db readwrite /db/ --prefix", 0, "", ""},
		{"role grant db read /a --to /c", 0, "", ""},
		{"role grant db read /k", 0, "", ""},
		{"role grant db reed /k", 2, "", "did you mean read?"},
		{"role grant none read /k", 3, "", "role_not_found"},
		{"role revoke db /", 1, "", "range_not_granted"},
		{"role revoke db /k", 0, "", ""},
		{"role show db", 0, "ROLE  ACCESS     KEYS\ndb    read       /a --to /c\ndb    readwrite  /db/ --prefix\n", ""},
		{"user add alice --new-password-file " + password, 0, "", ""},
		{"user add backup --nkey " + public, 0, "", ""},
		{"user add eve --no-password", 0, "", ""},
		{"user grant alice db", 0, "", ""},
		{"user list", 0, "NAME    ROLES  LOGS IN WITH\nalice   db     password\nbackup  -      nkey\neve     -      certificate\nroot    root   password\n", ""},
		{"user show alice", 0, "NAME   ROLES  LOGS IN WITH\nalice  db     password\nROLE  ACCESS     KEYS\ndb    read       /a --to /c\ndb    readwrite  /db/ --prefix\n", ""},
		{"user show alice -o json", 0, `{"users":[{"name":"alice","roles":["db"]}],"roles":[{"name":"db","permissions":[` +
			`{"access":"read","key":"/a","range_end":"/c"},{"access":"readwrite","key":"/db/","range_end":"/db0"}]}]}` + "\n", ""},
		{"user show root", 0, "NAME  ROLES  LOGS IN WITH\nroot  root   password\nThe role root may do everything.\n", ""},
		{"user passwd backup --new-password-file " + password, 0, "", ""}, // and keeps its key
		{"user show backup", 0, "NAME    ROLES  LOGS IN WITH\nbackup  -      password, nkey\nnkey " + public + "\n", ""},
		{"user revoke alice db", 0, "", ""},
		{"user revoke alice db", 1, "", "role_not_granted"},
		{"user delete alice", 0, "", "node-3 has not applied this change yet"},
		{"user delete alice", 3, "", "user_not_found"},
		{"role delete db -o json", 0, `{"enabled":true,"auth_revision":"16"}` + "\n", ""},
		{"role list", 0, "ROLE  ACCESS  KEYS\n", ""},
		{"role add root", 0, "", ""},
		{"role show root", 0, "ROLE  ACCESS  KEYS\nroot  all     (may do everything)\n", ""},
		{"auth disable", 0, "", ""},
		{"auth revoke-tokens", 1, "", "authentication is disabled"},
	} {
		code, stdout, stderr := run(t, "", append([]string{"--server", url}, strings.Fields(c.line)...)...)
		if code != c.code || stdout != c.stdout || !contains(stderr, c.stderr) {
			t.Errorf("kvorum %s: exit code %d\nstdout %s\nstderr %s", c.line, code, stdout, stderr)
		}
	}
	if got := r.password("root"); got != "s3cret" {
		t.Errorf("the password of root is %q", got)
	}
}

// TestPasswordsAreAsked: on a terminal, which does not show them.
func TestPasswordsAreAsked(t *testing.T) {
	for name, c := range map[string]struct {
		typed []string
		want  string
		code  int
	}{
		"twice the same": {[]string{"s3cret", "s3cret"}, "s3cret", 0},
		"a mistake":      {[]string{"s3cret", "s3cert"}, "", 1},
		"nothing":        {[]string{""}, "", 1},
	} {
		r, url := newRealm(t)
		keys, screen := terminal(t)
		seen := make(chan string)
		go func() {
			var all strings.Builder
			typed, buf := 0, make([]byte, 1024)
			for {
				n, err := keys.Read(buf)
				all.Write(buf[:n])
				if err != nil {
					break // the program has ended
				}
				if typed < len(c.typed) && strings.Count(all.String(), ": ") > typed {
					for echoes(keys) { // it asks first
						time.Sleep(time.Millisecond)
					}
					_, _ = keys.WriteString(c.typed[typed] + "\n")
					typed++
				}
			}
			seen <- all.String()
		}()
		code := cli.Main(context.Background(), []string{"--server", url, "auth", "enable"}, cli.Streams{In: screen, Out: screen, Err: screen})
		screen.Close()
		if text := <-seen; code != c.code || strings.Contains(text, "s3c") || r.password("root") != c.want {
			t.Errorf("%s: exit code %d, password %q\n%s", name, code, r.password("root"), text)
		}
	}
}

func TestPrefixHint(t *testing.T) {
	_, users := newRealm(t)
	for _, c := range []struct {
		url, line string
		hint      bool
	}{
		{users, "role add db", false},
		{users, "role grant db read /db/", true},
		{users, "role grant db read /db", false},
		{users, "role grant db read /db/ --prefix", false},
		{users, "role grant db read /db/ --to /e", false},
	} {
		code, _, stderr := run(t, "", append([]string{"--server", c.url}, strings.Fields(c.line)...)...)
		if code != 0 || strings.Contains(stderr, "add --prefix") != c.hint {
			t.Errorf("kvorum %s: exit code %d, %q", c.line, code, stderr)
		}
	}
}
