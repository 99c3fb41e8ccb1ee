package subcommand

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

const (
	// childrenMax is the number of results after which ChildrenOf stops.
	childrenMax  = 500
	childrenPage = 50
)

// ChildrenOf returns the shell completions of prefix: the readable keys that begin with prefix, each cut off after its next slash.
// If the list is incomplete, prefix itself is added to it. Without that, a shell would insert the common beginning of the listed
// keys, which the unlisted keys may not share.
func ChildrenOf(ctx context.Context, c *client.Client, prefix string) []string {
	from, to := prefix, string(keyspace.PrefixEnd([]byte(prefix)))
	found, err := childrenIn(ctx, c, prefix, from, to)
	if errors.Is(err, client.ErrPermissionDenied) {
		err = nil
		for _, p := range readableChildren(ctx, c) {
			end := string(p.GetRangeEnd())
			if end == "" {
				end = string(p.GetKey()) + "\x00"
			}
			if end == "\x00" || (to != "\x00" && to < end) {
				end = to
			}
			if start := max(from, string(p.GetKey())); end == "\x00" || start < end {
				part, failed := childrenIn(ctx, c, prefix, start, end)
				found, err = append(found, part...), errors.Join(err, failed)
			}
		}
	}
	if err != nil && len(found) > 0 {
		found = append(found, prefix)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

var errTooManyChildren = errors.New("too many keys")

func childrenIn(ctx context.Context, c *client.Client, prefix, from, to string) (found []string, err error) {
	for len(found) < childrenMax {
		page, err := c.Range(ctx, client.Interval(from, to), client.KeysOnly(), client.Limit(childrenPage), client.Serializable())
		if err != nil {
			return found, err
		}
		for _, kv := range page.KVs {
			child := kv.Key
			from = child + "\x00"
			if i := strings.IndexByte(child[len(prefix):], '/'); i >= 0 {
				child = child[:len(prefix)+i+1]
				from = string(keyspace.PrefixEnd([]byte(child)))
			}
			found = slices.Compact(append(found, child))
		}
		if !page.More || (to != "\x00" && from >= to) {
			return found, nil
		}
	}
	return found, errTooManyChildren
}

// readableChildren returns the permissions of the client's user that allow reading; none if it cannot get them.
func readableChildren(ctx context.Context, c *client.Client) (all []*kvpb.Permission) {
	status, err := c.AuthStatus(ctx)
	if err != nil {
		return nil
	}
	user, _ := c.User(ctx, status.GetUser())
	for _, name := range user.GetRoles() {
		role, _ := c.Role(ctx, name)
		all = append(all, role.GetPermissions()...)
	}
	return slices.DeleteFunc(all, func(p *kvpb.Permission) bool { return p.GetAccess() == kvpb.Permission_WRITE })
}
