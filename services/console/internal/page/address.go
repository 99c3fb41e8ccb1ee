package page

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/kvorum/kvorum/services/console/internal/display"
)

// Href returns the address of a page, with a query of names and values. It leaves out empty values. Every address with a query
// comes from here, also in the templates, because html/template escapes a value for a URL only in the attributes that it knows.
func Href(path string, pairs ...any) string { return address(path, url.Values{}, pairs) }

// Here returns the address of the request, with the given parameters replaced.
func (v *Visit) Here(pairs ...any) string { return address(v.R.URL.Path, v.R.URL.Query(), pairs) }

func address(path string, query url.Values, pairs []any) string {
	for i := 0; i < len(pairs); i += 2 {
		name, value := fmt.Sprint(pairs[i]), fmt.Sprint(pairs[i+1])
		query.Del(name)
		if value != "" {
			query.Set(name, value)
		}
	}
	if len(query) == 0 {
		return path
	}
	return path + "?" + query.Encode()
}

// PrefixField is the field in which a visitor narrows a page to a key prefix. Browsers alter line breaks and binary data in a
// field, so such a prefix is kept in a hidden field instead, until the visitor types another.
type PrefixField struct {
	Typed       string
	Escaped     string // for the hidden field
	Placeholder string
}

// Prefix returns the key prefix that the URL names, and its field.
func (v *Visit) Prefix() (string, PrefixField) {
	prefix := v.Query("prefix")
	if prefix == "" {
		prefix, _ = url.QueryUnescape(v.Query("escaped-prefix")) // "" if it is malformed
	}
	if display.IsText([]byte(prefix)) && !strings.Contains(prefix, "\n") {
		return prefix, PrefixField{Typed: prefix, Placeholder: "/"}
	}
	return prefix, PrefixField{Escaped: url.QueryEscape(prefix), Placeholder: display.Flat(prefix)}
}
