package accesscmd

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

var (
	yamlBoolean = regexp.MustCompile(`(?i)^(true|false|yes|no|on|off)$`)
	// misspelledPrefix matches "prefix:" without the space that YAML needs, and the command line's syntax for a prefix.
	misspelledPrefix = regexp.MustCompile(`^prefix[:=]|\s--prefix`)
	// keySeparator matches a separator that suggests that one list item was meant as two keys. A comma or a space counts mainly
	// beside a slash, because elsewhere it can be part of a name, as in /Acme, Inc/.
	keySeparator = regexp.MustCompile(`/[,\s]|[,\s]["'-]?/|,$|^[^/]*,\s`)
)

// checkUnquotedKey refuses typing mistakes in a permission that are still valid YAML. Such a mistake would replace the intended
// permissions with a permission for a key that nobody has. A key in quotes is always allowed.
func checkUnquotedKey(n keyfile.Node) error {
	switch {
	case n.Quoted:
	case n.Name == "prefix" && yamlBoolean.MatchString(n.Text):
		return errorAt(n, "prefix takes the prefix itself, as in {prefix: /app}, and not a boolean; quote the word if it is the prefix")
	case misspelledPrefix.MatchString(n.Text):
		return errorAt(n, "write a prefix as {prefix: /app}, with a space after the colon; quote the text if it is the key")
	case n.Wrapped:
		return errorAt(n, "the next item is indented too far, so it is part of this key: give each item a dash and align them, or quote a key of several lines")
	case keySeparator.MatchString(n.Text):
		return errorAt(n, "several keys are in one item: write [/a/, /b/], or each key after its own dash, or quote a key that contains a comma or a space")
	}
	return nil
}

// commaWarning returns a warning for an unquoted key that checkUnquotedKey allows, but that may still be meant as several.
func commaWarning(n keyfile.Node) string {
	if n.Quoted || !strings.Contains(n.Text, ", ") {
		return ""
	}
	return "the item is one key that contains a comma: quote it if that is intended, or give each key its own dash"
}

// canExpress reports whether a file of users and roles can express the keys of a permission. The file has no syntax for a range
// that is not a prefix, for a single key that ends with a slash, for the text of userPlaceholder, or for bytes that are not UTF-8.
func canExpress(p *kvpb.Permission) bool {
	key, end := p.GetKey(), p.GetRangeEnd()
	switch {
	case !utf8.Valid(key), bytes.Contains(key, []byte(userPlaceholder)):
		return false
	case len(end) == 0:
		return !bytes.HasSuffix(key, []byte("/"))
	}
	allKeys := string(key) == "\x00" && string(end) == "\x00"
	return allKeys || bytes.Equal(end, keyspace.PrefixEnd(key))
}
