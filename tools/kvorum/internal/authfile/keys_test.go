package authfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// parseItem parses a file whose fifth line is an item of a list of keys.
func parseItem(item string) (*File, error) {
	return Parse("f", []byte("roles:\n  app:\n    read:\n      - /first\n      - "+item+"\n"))
}

func TestMistakesInKeysAreRefused(t *testing.T) {
	for item, want := range map[string]string{
		"prefix: true":          "prefix takes the prefix itself",
		"{prefix: No}":          "prefix takes the prefix itself",
		"prefix:/a":             "write a prefix as",
		"prefix:\u00a0/a":       "write a prefix as",
		"/a --prefix":           "write a prefix as",
		"/a/, /b/":              "several keys are in one item",
		"/a/,/b/":               "several keys are in one item",
		"/a/,":                  "several keys are in one item",
		"/a/ /b/":               "several keys are in one item",
		"prefix: /a, /b":        "several keys are in one item",
		"/a/\n        /b/":      "several keys are in one item",
		"/a/\n        - /b/":    "the next item is indented too far",
		"first\n       - other": "the next item is indented too far",
	} {
		_, err := parseItem(item)
		if !strings.Contains(fmt.Sprint(err), "f:5: "+want) {
			t.Errorf("%q: got %v, want %q on line 5", item, err, want)
		}
	}
}

func TestUnusualKeysAreAllowed(t *testing.T) {
	for item, want := range map[string]string{
		`prefix: "true"`: "true",
		`'/a/, /b/'`:     "/a/, /b/",
		`"/a - b"`:       "/a - b",
		"/my app/":       "/my app/",
		"/cn=a,dc=b":     "/cn=a,dc=b",
		"/a/ # b, c":     "/a/",
		"true":           "true",
	} {
		file, err := parseItem(item)
		must.OK(t, err)
		must.Equal(t, string(file.Roles[0].Permissions[1].GetKey()), want)
	}
}

func TestCanExpress(t *testing.T) {
	of := func(span client.Span) *kvpb.Permission {
		return client.GrantSpan("r", client.MayRead, span).GetGrant().GetPermission()
	}
	must.Equal(t, CanExpress(of(client.Key("/a"))), true)
	must.Equal(t, CanExpress(of(client.Prefix("/a"))), true)
	must.Equal(t, CanExpress(of(client.Prefix(""))), true)
	must.Equal(t, CanExpress(of(client.Key("/a/"))), false)
	must.Equal(t, CanExpress(of(client.Key("\xff"))), false)
	must.Equal(t, CanExpress(of(client.Interval("/a", "/m"))), false)
}
