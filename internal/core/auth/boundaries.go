package auth

import (
	"bytes"
	"slices"
)

// Boundaries returns, in order, the keys at which a permission of a principal begins or ends. The principal has
// the same rights for all keys from one boundary up to the next.
func (v *View) Boundaries(principal string) [][]byte {
	var all [][]byte
	for _, role := range v.User(principal).GetRoles() {
		for _, p := range v.State.Roles[role].GetPermissions() {
			// A permission for a single key ends at the key's successor.
			all = append(all, p.Key, append(bytes.Clone(p.Key), 0), p.RangeEnd)
		}
	}
	slices.SortFunc(all, bytes.Compare)
	return all
}
