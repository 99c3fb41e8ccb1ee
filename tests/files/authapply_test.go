package files

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

const usersFile = `roles:
  app:
    read: [/config/, /both]
    write: [/both, /flip]
    readwrite: [/app/]
  all: {read: [{prefix: ""}]}
  empty:
users:
  app: {roles: [app, app], password_file: app.password}
  ci:org/repo: {roles: [all], no_password: true}
`

// realm is a cluster with authentication. Its commands run as ops, who has the roles root and staff.
type realm struct{ *fixture }

func newRealm(t *testing.T) realm {
	f := single(t)
	f.client = f.EnableUsers(append([]*client.AuthChange{client.AddRole("staff")}, harness.User("ops", "ops", "root", "staff")...)...)
	f.write(tree{"seed/users.yaml": usersFile, "seed/app.password": "hunter2\n"})
	return realm{f}
}

func (r realm) apply(code int, stderr string, flags ...string) string {
	r.t.Helper()
	return r.run(code, stderr, append([]string{"--user", "ops:ops", "auth", "apply", "seed/users.yaml"}, flags...)...)
}

func (r realm) expect(got, want string) {
	r.t.Helper()
	if got != want {
		r.t.Fatalf("got\n%s\nwant\n%s", got, want)
	}
}

// unchanged demands that do leaves the revision of users and roles alone.
func (r realm) unchanged(do func()) {
	r.t.Helper()
	revision := func() string { return fmt.Sprint(must.In(r.t).Get(r.client.AuthStatus(r.ctx)).GetAuthRevision()) }
	before := revision()
	do()
	r.expect(revision(), before)
}

func (r realm) logIn(user, password string) *client.Client {
	r.t.Helper()
	c, err := client.Connect(r.ctx, r.URLs[0], client.Timeout(patience), client.NATS(nats.UserInfo(user, password)))
	r.must(err)
	r.t.Cleanup(func() { c.Close() })
	return c
}

func TestAuthApply(t *testing.T) {
	r := newRealm(t)
	const created = `role add app
role grant app read /config/ --prefix
role grant app readwrite /both
role grant app write /flip
role grant app readwrite /app/ --prefix
role add all
role grant all read "" --prefix
role add empty
user add app
user grant app app
user add ci:org/repo
user grant ci:org/repo all
`
	r.unchanged(func() {
		r.expect(r.apply(0, "", "--dry-run"), created)
		if out := r.apply(0, "", "--dry-run", "-o", "json"); !strings.Contains(out, `{"add_user":{"name":"app"}}`) {
			t.Error(out)
		}
	})
	r.expect(r.apply(0, ""), created)
	app := r.logIn("app", "hunter2")

	windows := "\ufeff" + strings.ReplaceAll(usersFile, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
	r.unchanged(func() {
		for _, text := range []string{usersFile, windows, string(wide)} {
			r.write(tree{"seed/users.yaml": text, "seed/app.password": "\ufeffhunter2\r\n"})
			r.apply(0, "no changes")
		}
	})
	r.must(must.Err(app.Put(r.ctx, "/app/a", nil)))
	if n := app.Conn().Stats().Reconnects; n != 0 {
		t.Errorf("%d reconnects", n)
	}
	app.Close()

	nkey := must.In(t).Get(must.In(t).Get(nkeys.CreateUser()).PublicKey())
	r.must(must.Err(r.client.ChangeUsers(r.ctx,
		client.SetLogin(&client.Login{Name: "app", Password: "by hand", Nkeys: []string{nkey}}),
		client.GrantRole("app", "root"),
		client.GrantSpan("app", client.MayReadWrite, client.Prefix("/config/")),
		client.GrantSpan("app", client.MayRead, client.Key("/both")),
		client.GrantSpan("app", client.MayRead, client.Key("/flip")),
		client.GrantSpan("app", client.MayRead, client.Interval("/a", "/c")))))
	r.expect(r.apply(0, ""), `role grant app read /config/ --prefix
role revoke app /a --to /c
role revoke app /flip
user passwd app
user revoke app root
role grant app readwrite /both
role grant app write /flip
`)
	r.apply(0, "no changes")
	r.expect(strings.Join(must.In(t).Get(r.logIn("app", "hunter2").User(r.ctx, "app")).GetNkeys(), " "), nkey)
}

// accepts reports whether a password logs in.
func (r realm) accepts(user, password string) bool {
	r.t.Helper()
	_, _, err := r.client.Token(r.ctx, user, password)
	if !errors.Is(err, client.ErrLoginFailed) {
		r.must(err)
	}
	return err == nil
}

func TestAuthApplyPutsPasswordsIntoEffect(t *testing.T) {
	r := newRealm(t)
	r.apply(0, "")
	r.write(tree{"seed/app.password": "second\n"})
	r.unchanged(func() { r.expect(r.apply(0, "", "--dry-run"), "user passwd app\n") })
	r.expect(r.apply(0, ""), "user passwd app\n")
	must.Equal(t, r.accepts("app", "hunter2"), false)
	must.Equal(t, r.accepts("app", "second"), true)
	r.expect(r.apply(0, "", "--reset-passwords"), "user passwd app\n")

	r.write(tree{"seed/users.yaml": "users: {app: {roles: [app], no_password: true}, ci:org/repo: {roles: [all], password_file: app.password}}"})
	r.expect(r.apply(0, ""), "user passwd app\nuser passwd ci:org/repo\n")
	must.Equal(t, r.accepts("app", "second"), false)
	must.Equal(t, r.accepts("ci:org/repo", "second"), true)

	r.write(tree{"seed/app.password": "third\n"})
	r.run(0, "", "--user", "ops:ops", "auth", "disable")
	r.expect(r.apply(0, "no effect until"), "user passwd ci:org/repo\n")
}

func TestAuthApplySparesRootAndTheCaller(t *testing.T) {
	r := newRealm(t)
	r.apply(0, "")
	r.unchanged(func() {
		r.write(tree{"seed/root": "root\n", "seed/ops": "ops\n"})
		for text, why := range map[string]string{
			"users: {root: {no_password: true}}":                        "the password of root or its own user",
			"users: {root: {password_file: ops}}":                       "the password of root or its own user",
			"users: {ops: {password_file: root, roles: [root, staff]}}": "the password of root or its own user",
			"users: {ops: {password_file: ops, roles: [staff]}}":        "the roles of root or its own user",
			"roles: {root: {read: [/a]}}":                               "cannot be limited",
		} {
			r.write(tree{"seed/users.yaml": text})
			r.apply(1, why)
		}
		r.write(tree{"seed/users.yaml": "users: {root: {password_file: root}, ops: {password_file: ops, roles: [root, staff]}}"})
		r.apply(0, "no changes", "--reset-passwords")
		for _, empty := range []string{"", "# none", "users:\nroles: {}"} {
			r.write(tree{"seed/users.yaml": empty})
			r.apply(1, "would delete all", "--prune")
		}
		r.write(tree{"seed/users.yaml": "users: {app: {roles: [app], no_password: true}}"})
		r.apply(1, `users.yaml:1: there is no role "app"`, "--prune")
	})
	r.write(tree{"seed/users.yaml": "roles: {empty: {}}"})
	r.expect(r.apply(0, "", "--prune"), "user delete app\nuser delete ci:org/repo\nrole delete all\nrole delete app\n")
}

func TestAuthApplyInParts(t *testing.T) {
	r := newRealm(t)
	r.apply(0, "")
	text := "users:\n  app: {password_file: app.password}\nroles:\n"
	for i := range 200 {
		text += fmt.Sprintf("  r%d:\n", i)
	}
	r.write(tree{"seed/users.yaml": text})
	r.unchanged(func() {
		r.apply(1, "201 changes do not fit")
		r.apply(1, "--parts", "--dry-run")
	})
	if out := r.apply(0, "", "--parts"); !strings.HasPrefix(out, "user revoke app app\nrole add r0\n") {
		t.Error(out)
	}
	r.apply(0, "no changes")
}

func TestAuthApplyRefusesBadFiles(t *testing.T) {
	r := newRealm(t)
	r.write(tree{"seed/empty": "\n", "seed/long": strings.Repeat("hunter2", 11)})
	r.unchanged(func() {
		for line, why := range map[string]string{
			"  b: {password: hunter2}":                       "want roles, password_file",
			"  b: {password:hunter2}":                        "want roles, password_file",
			"  b: {password: !hunter2 }":                     "unsupported tag",
			"  b: {password: *hunter2}":                      "unknown anchor",
			"  b: hunter2":                                   "want a map",
			"  b: {password_env: hunter2}":                   "unset or empty",
			"  b: {password_env: EMPTY}":                     "unset or empty",
			"  b: {password_env: CRLF}":                      "carriage return",
			"  b: {password_file: hunter2}":                  "no such file",
			"  b: {password_file: empty}":                    "want one line",
			"  b: {password_file: long}":                     "72 bytes",
			"  b: {no_password: false}":                      "no_password: true",
			"  b:":                                           "exactly one of",
			"  b: {no_password: true, password_env: SET}":    "exactly one of",
			"  b: {no_password: true, roles: app}":           "want a list",
			"  b: {no_password: true, roles: [none]}":        `no role "none"`,
			"  a: {no_password: true}":                       "already defined on line 2",
			`  "": {no_password: true}`:                      "want a name",
			"\tb: {no_password: true}":                       "with a tab",
			"role: {}":                                       "unknown section",
			"roles: {r: {reed: [/a]}}":                       "unknown access",
			`roles: {r: {read: [""]}}`:                       "want a key",
			"roles: {r: {read: [{prefix: }]}}":               "want a key",
			"roles: {r: {read: [{prefix: /a, except: /b}]}}": "want a key",
			"roles: &r [*r]":                                 "levels of nesting",
		} {
			r.write(tree{"seed/users.yaml": "users:\n  a: {password_env: SET}\n" + line})
			cmd := r.kvorum("--user", "ops:ops", "auth", "apply", "seed/users.yaml")
			cmd.Env = append(cmd.Env, "SET=hunter2", "EMPTY=", "CRLF=hunter2\r")
			out, err := cmd.CombinedOutput()
			if text := string(out); err == nil || !strings.Contains(text, "users.yaml:3: ") || !strings.Contains(text, why) || strings.Contains(text, "hunter2") {
				t.Errorf("%s: %v: %s", line, err, out)
			}
		}
	})
}
