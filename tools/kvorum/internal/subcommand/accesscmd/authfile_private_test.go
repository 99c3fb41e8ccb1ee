package accesscmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestEachUserGetsAPrivateRole(t *testing.T) {
	f := must.In(t).Get(parseAuthFile("users.yaml", []byte(`
users:
  ann: {roles: [home], no_password: true}
  bob: {roles: [home], no_password: true}
  job: {no_password: true}
roles:
  home: {read: [/shared/], readwrite: ["/private/{user}/"], write: ["/mail/{user}/last"]}
`)))
	var got []string
	for _, r := range f.Roles {
		for _, p := range r.Permissions {
			got = append(got, fmt.Sprintf("%s %s %s-%s", r.Name, p.GetAccess(), p.GetKey(), p.GetRangeEnd()))
		}
	}
	for _, u := range f.Users {
		for _, r := range u.Roles {
			got = append(got, u.Name+" has "+r.Text)
		}
	}
	must.DeepEqual(t, got, []string{
		"home READ /shared/-/shared0",
		"home/ann READWRITE /private/ann/-/private/ann0", "home/ann WRITE /mail/ann/last-",
		"home/bob READWRITE /private/bob/-/private/bob0", "home/bob WRITE /mail/bob/last-",
		"ann has home", "ann has home/ann", "bob has home", "bob has home/bob",
	})
}

func TestUnsafePrivateRolesAreRefused(t *testing.T) {
	const home = `home: {read: ["/private/{user}/"]}`
	for want, c := range map[string]struct{ roles, user string }{
		"a slash must follow":        {`home: {read: [{prefix: "/private/{user}"}]}`, "ann"},
		"a slash in its name":        {home, "ann/a"},
		"the file has that role too": {home + ", home/ann: {}", "ann"},
		"that name exceeds":          {home, strings.Repeat("a", 254)},
		"always permits everything":  {`root: {read: ["/private/{user}/"]}`, "ann"},
	} {
		_, err := parseAuthFile("users.yaml", fmt.Appendf(nil, "roles: {%s}\nusers: {%s: {roles: [home], no_password: true}}", c.roles, c.user))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}
