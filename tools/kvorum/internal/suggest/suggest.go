// Package suggest finds what a user may have meant by a key or prefix that matches nothing.
package suggest

import (
	"context"
	"errors"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
)

// Selection is one key, or all keys that begin with it.
type Selection struct {
	Key    string
	Prefix bool
}

// Span returns the selected keys.
func (s Selection) Span() client.Span {
	if s.Prefix {
		return client.Prefix(s.Key)
	}
	return client.Key(s.Key)
}

// Matcher reports whether a selection matches anything.
type Matcher func(context.Context, Selection) (bool, error)

// Keys returns a Matcher for the keys that currently exist.
func Keys(c *client.Client, opts ...client.ReadOption) Matcher {
	return func(ctx context.Context, s Selection) (bool, error) {
		res, err := c.Range(ctx, s.Span(), append([]client.ReadOption{client.CountOnly()}, opts...)...)
		return err == nil && res.Count > 0, err
	}
}

// Versions returns a Matcher that also matches deleted keys whose changes are still stored.
func Versions(c *client.Client) Matcher {
	return func(ctx context.Context, s Selection) (bool, error) {
		if exists, err := Keys(c)(ctx, s); exists || err != nil {
			return exists, err
		}
		page, err := c.Versions(ctx, s.Span(), client.VersionsQuery{Limit: 1, KeysOnly: true})
		return err == nil && len(page.Events) > 0, err
	}
}

// Alternative returns the first selection similar to the given one that matches something and that the user may read. It tries a
// prefix instead of a key and the reverse, the name without a trailing *, and the name with or without a leading slash. It gives
// up after any error other than a denied permission, since a suggestion is optional.
func Alternative(ctx context.Context, given Selection, matches Matcher) (Selection, bool) {
	for _, s := range similar(given) {
		if s == given {
			continue
		}
		if found, err := matches(ctx, s); found || (err != nil && !errors.Is(err, client.ErrPermissionDenied)) {
			return s, found
		}
	}
	return Selection{}, false
}

func similar(given Selection) (all []Selection) {
	if pattern := strings.TrimRight(given.Key, "*"); pattern != given.Key && pattern != "" {
		all = append(all, Selection{pattern, true})
	}
	name := strings.TrimRight(given.Key, "/*")
	if name == "" {
		return append(all, Selection{"/", true})
	}
	other, hadSlash := strings.CutPrefix(name, "/")
	if !hadSlash {
		other = "/" + name
	}
	return append(all, Selection{name + "/", true}, Selection{name, false}, Selection{other + "/", true}, Selection{other, false})
}
