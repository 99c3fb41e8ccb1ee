package subcommand

import (
	"context"
	"errors"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
)

// This file finds what a user may have meant by a key or prefix that matches nothing.

// KeyOrPrefix is one key, or all keys that begin with it.
type KeyOrPrefix struct {
	Key    string
	Prefix bool
}

// Span returns the selected keys.
func (s KeyOrPrefix) Span() client.Span {
	if s.Prefix {
		return client.Prefix(s.Key)
	}
	return client.Key(s.Key)
}

// Matcher reports whether a selection matches anything.
type Matcher func(context.Context, KeyOrPrefix) (bool, error)

// KeyMatcher returns a Matcher for the keys that currently exist.
func KeyMatcher(c *client.Client, opts ...client.ReadOption) Matcher {
	return func(ctx context.Context, s KeyOrPrefix) (bool, error) {
		res, err := c.Range(ctx, s.Span(), append([]client.ReadOption{client.CountOnly()}, opts...)...)
		return err == nil && res.Count > 0, err
	}
}

// VersionMatcher returns a Matcher that also matches deleted keys whose changes are still stored.
func VersionMatcher(c *client.Client) Matcher {
	return func(ctx context.Context, s KeyOrPrefix) (bool, error) {
		if exists, err := KeyMatcher(c)(ctx, s); exists || err != nil {
			return exists, err
		}
		page, err := c.Versions(ctx, s.Span(), client.VersionsQuery{Limit: 1, KeysOnly: true})
		return err == nil && len(page.Events) > 0, err
	}
}

// suggestSelection returns the first selection similar to the given one that matches something and that the user may read. It tries a
// prefix instead of a key and the reverse, the name without a trailing *, and the name with or without a leading slash. It gives
// up after any error other than a denied permission, since a suggestion is optional.
func suggestSelection(ctx context.Context, given KeyOrPrefix, matches Matcher) (KeyOrPrefix, bool) {
	for _, s := range similar(given) {
		if s == given {
			continue
		}
		if found, err := matches(ctx, s); found || (err != nil && !errors.Is(err, client.ErrPermissionDenied)) {
			return s, found
		}
	}
	return KeyOrPrefix{}, false
}

func similar(given KeyOrPrefix) (all []KeyOrPrefix) {
	if pattern := strings.TrimRight(given.Key, "*"); pattern != given.Key && pattern != "" {
		all = append(all, KeyOrPrefix{pattern, true})
	}
	name := strings.TrimRight(given.Key, "/*")
	if name == "" {
		return append(all, KeyOrPrefix{"/", true})
	}
	other, hadSlash := strings.CutPrefix(name, "/")
	if !hadSlash {
		other = "/" + name
	}
	return append(all, KeyOrPrefix{name + "/", true}, KeyOrPrefix{name, false}, KeyOrPrefix{other + "/", true}, KeyOrPrefix{other, false})
}
