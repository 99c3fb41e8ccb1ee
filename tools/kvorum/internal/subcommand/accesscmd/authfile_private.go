package accesscmd

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// userPlaceholder in a role's key stands for the name of each user that has the role. The cluster has no such permissions, so the
// file gets another role for each of those users, which is named ROLE/USER.
//
// A slash must follow the placeholder, and the names must not contain one. Otherwise the folder of ann would contain that of anna
// or of ann/a.
const userPlaceholder = "{user}"

// privateGrant is a permission as the file has it.
type privateGrant struct {
	node   keyfile.Node
	access client.Access
	key    string
	prefix bool
}

func (r *fileRole) addPrivate(g privateGrant) error {
	if strings.Count(g.key, userPlaceholder) != strings.Count(g.key, userPlaceholder+"/") {
		return errorAt(g.node, "a slash must follow %[1]s, as in \"/home/%[1]s/\": otherwise a user gets the keys of longer names too", userPlaceholder)
	}
	if r.Name == "root" {
		return errorAt(g.node, "the role root always permits everything, and cannot be limited: rename it")
	}
	r.private = append(r.private, g)
	return nil
}

// addPrivateRoles gives each user its own role for the permissions with userPlaceholder.
func (f *authFile) addPrivateRoles() error {
	roles := map[string]fileRole{}
	for _, r := range f.Roles {
		roles[r.Name] = r
	}
	for i, u := range f.Users {
		for _, listed := range u.Roles {
			private := roles[listed.Text].private
			if private == nil {
				continue
			}
			own := fileRole{Name: listed.Text + "/" + u.Name, Place: listed.Place}
			switch _, exists := roles[own.Name]; {
			case strings.Contains(u.Name, "/"):
				return errorAt(listed, "a user with a slash in its name cannot have a role with %s: its folder would be inside another user's", userPlaceholder)
			case exists:
				return errorAt(listed, "this role has %s, so the user gets the role %q, but the file has that role too: rename one", userPlaceholder, own.Name)
			case len(own.Name) > api.MaxUserNameBytes:
				return errorAt(listed, "this role has %s, so the user gets the role ROLE/USER, but that name exceeds %d bytes", userPlaceholder, api.MaxUserNameBytes)
			}
			for _, g := range private {
				g.key = strings.ReplaceAll(g.key, userPlaceholder, u.Name)
				if err := own.add(g); err != nil {
					return err
				}
			}
			f.Roles = append(f.Roles, own)
			listed.Text = own.Name
			if !slices.ContainsFunc(u.Roles, func(r keyfile.Node) bool { return r.Text == own.Name }) {
				f.Users[i].Roles = append(f.Users[i].Roles, listed)
			}
		}
	}
	return nil
}
