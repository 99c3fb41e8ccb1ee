package authfile

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// UserPlaceholder in a role's key stands for the name of each user that has the role. The cluster has no such permissions, so the
// file gets another role for each of those users, which is named ROLE/USER.
//
// A slash must follow the placeholder, and the names must not contain one. Otherwise the folder of ann would contain that of anna
// or of ann/a.
const UserPlaceholder = "{user}"

// grant is a permission as the file has it.
type grant struct {
	node   keyfile.Node
	access client.Access
	key    string
	prefix bool
}

func (r *Role) addPrivate(g grant) error {
	if strings.Count(g.key, UserPlaceholder) != strings.Count(g.key, UserPlaceholder+"/") {
		return Errorf(g.node, "a slash must follow %[1]s, as in \"/home/%[1]s/\": otherwise a user gets the keys of longer names too", UserPlaceholder)
	}
	if r.Name == "root" {
		return Errorf(g.node, "the role root always permits everything, and cannot be limited: rename it")
	}
	r.private = append(r.private, g)
	return nil
}

// addPrivateRoles gives each user its own role for the permissions with UserPlaceholder.
func (f *File) addPrivateRoles() error {
	roles := map[string]Role{}
	for _, r := range f.Roles {
		roles[r.Name] = r
	}
	for i, u := range f.Users {
		for _, listed := range u.Roles {
			private := roles[listed.Text].private
			if private == nil {
				continue
			}
			own := Role{Name: listed.Text + "/" + u.Name, Place: listed.Place}
			switch _, exists := roles[own.Name]; {
			case strings.Contains(u.Name, "/"):
				return Errorf(listed, "a user with a slash in its name cannot have a role with %s: its folder would be inside another user's", UserPlaceholder)
			case exists:
				return Errorf(listed, "this role has %s, so the user gets the role %q, but the file has that role too: rename one", UserPlaceholder, own.Name)
			case len(own.Name) > api.MaxUserNameBytes:
				return Errorf(listed, "this role has %s, so the user gets the role ROLE/USER, but that name exceeds %d bytes", UserPlaceholder, api.MaxUserNameBytes)
			}
			for _, g := range private {
				g.key = strings.ReplaceAll(g.key, UserPlaceholder, u.Name)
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
