package accesscmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// parseItem parses a file whose fifth line is an item of a list of keys.
func parseItem(item string) (*authFile, error) {
	return parseAuthFile("f", []byte("roles:\n  app:\n    read:\n      - /first\n      - "+item+"\n"))
}

func TestMistakesInKeysAreRefused(t *testing.T) {
	for item, want := range map[string]string{
		"prefix: true":           "prefix takes the prefix itself",
		"{prefix: No}":           "prefix takes the prefix itself",
		"prefix:/a":              "write a prefix as",
		"prefix:\u00a0/a":        "write a prefix as",
		"/a --prefix":            "write a prefix as",
		"/a/, /b/":               "several keys are in one item",
		"/a/,/b/":                "several keys are in one item",
		"/a/,":                   "several keys are in one item",
		"/a/ /b/":                "several keys are in one item",
		"prefix: /a, /b":         "several keys are in one item",
		"app/ db/":               "several keys are in one item",
		"app/,db/":               "several keys are in one item",
		"app, db":                "several keys are in one item",
		`/a, "/b"`:               "several keys are in one item",
		"/a - /b":                "several keys are in one item",
		"/a/\n        /b/":       "the next item is indented too far",
		"first\r\n        other": "the next item is indented too far",
		"/a/\n        - /b/":     "the next item is indented too far",
		"first\n       - other":  "the next item is indented too far",
	} {
		_, err := parseItem(item)
		if !strings.Contains(fmt.Sprint(err), "f:5: "+want) {
			t.Errorf("%q: got %v, want %q on line 5", item, err, want)
		}
	}
}

func TestUnusualKeysAreAllowed(t *testing.T) {
	for item, want := range map[string]string{
		`prefix: "true"`:   "true",
		`'/a/, /b/'`:       "/a/, /b/",
		`"/a - b"`:         "/a - b",
		"/Acme, Inc/":      "/Acme, Inc/",
		"/Team A - prod/":  "/Team A - prod/",
		"{prefix: /é - b}": "/é - b",
		"/my app/":         "/my app/",
		"/cn=a,dc=b":       "/cn=a,dc=b",
		"/a/ # b, c":       "/a/",
		"true":             "true",
	} {
		file, err := parseItem(item)
		must.OK(t, err)
		must.Equal(t, string(file.Roles[0].Permissions[1].GetKey()), want)
	}
}

func TestKeyWithACommaGetsAWarning(t *testing.T) {
	must.Equal(t, len(must.In(t).Get(parseItem("/db/primary, replica")).Warnings), 1)
	must.Equal(t, len(must.In(t).Get(parseItem(`"/db/primary, replica"`)).Warnings), 0)
}

// Any item is refused with its file's name, or gives valid permissions.
func FuzzParseItem(f *testing.F) {
	for _, seed := range []string{"/a/", "{prefix: /a b}", "/a\r\n        - /b", "&x é b\n      - *x", "a\u2028      - b c", ">-\n        a b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, item string) {
		if strings.Contains(item, "password_") { // it would read files
			t.Skip()
		}
		file, err := parseItem(item)
		if err != nil {
			must.Equal(t, strings.Contains(err.Error(), ": f:"), true)
			return
		}
		for _, role := range file.Roles {
			for _, p := range role.Permissions {
				must.Equal(t, len(p.GetKey()) > 0, true)
			}
		}
	})
}

func TestCanExpress(t *testing.T) {
	of := func(span client.Span) *kvpb.Permission {
		return client.GrantSpan("r", client.MayRead, span).GetGrant().GetPermission()
	}
	must.Equal(t, canExpress(of(client.Key("/a"))), true)
	must.Equal(t, canExpress(of(client.Prefix("/a"))), true)
	must.Equal(t, canExpress(of(client.Prefix(""))), true)
	must.Equal(t, canExpress(of(client.Key("/a/"))), false)
	must.Equal(t, canExpress(of(client.Key("\xff"))), false)
	must.Equal(t, canExpress(of(client.Interval("/a", "/m"))), false)
}
