package accesscmd

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// The files authfile*.go read a YAML file of users and roles, and the passwords that the file refers to. Errors give the line number,
// and quote no text that might be a misplaced password.

// authFile is the users and roles of a file, in its order.
type authFile struct {
	Users    []fileUser
	Roles    []fileRole
	Warnings []string
}

// fileUser is a user in the file. Password is empty only if the file says no_password.
type fileUser struct {
	Name, Place, Password string
	Roles                 []keyfile.Node
}

// fileRole is a role in the file. It has at most one permission for each key range.
type fileRole struct {
	Name, Place string
	Permissions []*kvpb.Permission
	private     []privateGrant // the permissions with userPlaceholder
}

// parseAuthFile parses data, the content of the file at path. Relative paths of password files are resolved against that file's
// directory.
func parseAuthFile(path string, data []byte) (*authFile, error) {
	top, err := keyfile.ParseTree(path, data)
	if err != nil {
		return nil, err
	}
	f := &authFile{}
	err = eachChild(top, yaml.MappingNode, func(section keyfile.Node) error {
		switch section.Name {
		case "users":
			return eachChild(section, yaml.MappingNode, func(n keyfile.Node) error { return f.addUser(n, filepath.Dir(path)) })
		case "roles":
			return eachChild(section, yaml.MappingNode, f.addRole)
		}
		return errorAt(section, "unknown section: want users or roles")
	})
	if err != nil {
		return nil, err
	}
	return f, f.addPrivateRoles()
}

// errorAt returns an error that begins with the file and line of a YAML node.
func errorAt(n keyfile.Node, format string, args ...any) error {
	return api.Errorf(api.KindBadRequest, "%s: %s", n.Place, fmt.Sprintf(format, args...))
}

// eachChild visits the members of a map or the items of a list, which may be null.
func eachChild(n keyfile.Node, kind yaml.Kind, visit func(keyfile.Node) error) error {
	if n.Kind != kind && n.Kind != 0 {
		return errorAt(n, "want %s", map[yaml.Kind]string{yaml.MappingNode: "a map", yaml.SequenceNode: "a list, such as [a, b]"}[kind])
	}
	for _, child := range n.Children {
		if err := visit(child); err != nil {
			return err
		}
	}
	return nil
}

// warn adds a warning from package input to f.Warnings, unless the warning is empty.
func (f *authFile) warn(n keyfile.Node, warning string) {
	if warning != "" {
		f.Warnings = append(f.Warnings, n.Place+": "+warning)
	}
}

func (f *authFile) checkName(n keyfile.Node, name string) error {
	if name == "" || len(name) > api.MaxUserNameBytes || strings.ContainsFunc(name, unicode.IsControl) {
		return errorAt(n, "want a name of 1 to %d bytes, without control characters", api.MaxUserNameBytes)
	}
	f.warn(n, input.NameWarning(name))
	return nil
}

func (f *authFile) addRole(n keyfile.Node) error {
	if err := f.checkName(n, n.Name); err != nil {
		return err
	}
	r := fileRole{Name: n.Name, Place: n.Place}
	err := eachChild(n, yaml.MappingNode, func(field keyfile.Node) error {
		access, ok := accessNames[field.Name]
		if !ok {
			return errorAt(field, "unknown access: want read, write or readwrite")
		}
		return eachChild(field, yaml.SequenceNode, func(key keyfile.Node) error { return f.addPermission(&r, access, key) })
	})
	f.Roles = append(f.Roles, r)
	return err
}

// addPermission adds the permission for a list item, which is a key, a prefix that ends with a slash, or {prefix: PREFIX}.
func (f *authFile) addPermission(r *fileRole, access client.Access, n keyfile.Node) error {
	scalar, prefix := n, strings.HasSuffix(n.Text, "/")
	if len(n.Children) == 1 && n.Children[0].Name == "prefix" && n.Children[0].Kind == yaml.ScalarNode {
		scalar, prefix = n.Children[0], true
	}
	if err := checkUnquotedKey(scalar); err != nil {
		return err
	}
	f.warn(n, input.SelectionWarning(strings.ReplaceAll(scalar.Text, userPlaceholder, "user")))
	f.warn(n, commaWarning(scalar))
	g := privateGrant{n, access, scalar.Text, prefix}
	if strings.Contains(g.key, userPlaceholder) {
		return r.addPrivate(g)
	}
	return r.add(g)
}

// add adds a permission. Two different permissions for the same keys become one to read and write.
func (r *fileRole) add(g privateGrant) error {
	n, access := g.node, g.access
	if (g.key == "" && !g.prefix) || len(g.key) > api.MaxKeyBytes {
		return errorAt(n, "want a key of 1 to %d bytes, or {prefix: PREFIX}", api.MaxKeyBytes)
	}
	span := client.Key(g.key)
	if g.prefix {
		span = client.Prefix(g.key)
	}
	p := client.GrantSpan(r.Name, access, span).GetGrant().GetPermission()
	switch i := indexRange(r.Permissions, p); {
	case i < 0 && len(r.Permissions) == api.MaxRolePermissions:
		return errorAt(n, "a role has at most %d permissions", api.MaxRolePermissions)
	case i < 0:
		r.Permissions = append(r.Permissions, p)
	case r.Permissions[i].GetAccess() != access:
		r.Permissions[i].Access = client.MayReadWrite
	}
	return nil
}

// indexRange returns the index of the permission with the same range as p, or -1.
func indexRange(all []*kvpb.Permission, p *kvpb.Permission) int {
	return slices.IndexFunc(all, func(other *kvpb.Permission) bool {
		return bytes.Equal(other.GetKey(), p.GetKey()) && bytes.Equal(other.GetRangeEnd(), p.GetRangeEnd())
	})
}

// accessNames has the kinds of access by their names.
var accessNames = map[string]client.Access{"read": client.MayRead, "write": client.MayWrite, "readwrite": client.MayReadWrite}

func (f *authFile) addUser(n keyfile.Node, dir string) error {
	if err := f.checkName(n, n.Name); err != nil {
		return err
	}
	u, logins := fileUser{Name: n.Name, Place: n.Place}, 0
	err := eachChild(n, yaml.MappingNode, func(field keyfile.Node) (err error) {
		if field.Name != "roles" {
			logins++
			u.Password, err = readFilePassword(field, dir)
			return err
		}
		return eachChild(field, yaml.SequenceNode, func(role keyfile.Node) error {
			if !slices.ContainsFunc(u.Roles, func(r keyfile.Node) bool { return r.Text == role.Text }) {
				u.Roles = append(u.Roles, role)
			}
			return f.checkName(role, role.Text)
		})
	})
	if err == nil && logins != 1 {
		return errorAt(n, "a user needs exactly one of password_file, password_env and no_password")
	}
	f.Users = append(f.Users, u)
	return err
}

func readFilePassword(field keyfile.Node, dir string) (text string, err error) {
	switch {
	case field.Name == "no_password" && strings.EqualFold(field.Text, "true"):
		return "", nil
	case field.Name == "password_env":
		text = os.Getenv(field.Text)
		if text == "" {
			return "", errorAt(field, "the variable that password_env names is unset or empty")
		}
	case field.Name == "password_file" && field.Text != "":
		path := field.Text
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if text, err = input.ReadPasswordFile(path); err != nil {
			return "", errorAt(field, "%s", strings.Replace(err.Error(), path, "password_file", 1))
		}
	default:
		return "", errorAt(field, "want roles, password_file: PATH, password_env: VARIABLE or no_password: true")
	}
	if len(text) > api.MaxPasswordBytes || !utf8.ValidString(text) || strings.ContainsAny(text, "\r\n") {
		return "", errorAt(field, "the password must be UTF-8 of at most %d bytes, without a carriage return or line feed", api.MaxPasswordBytes)
	}
	return text, nil
}
