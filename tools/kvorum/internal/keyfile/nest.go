package keyfile

import (
	"strings"
	"unicode/utf8"

	"github.com/kvorum/kvorum/libs/api"
)

// member is a name in a map, with a value or a nested map.
type member struct {
	name    string
	value   []byte
	members []member // nil if the member has a value
	first   int      // the index of the member's entry, or of the first entry below it
}

// nest turns the path segments of keys into nested maps. Where a nested map is impossible, the rest of the key stays one name
// with slashes. That happens below a key that has a value itself, and at the nesting limit.
func nest(prefix string, entries []Entry) ([]member, error) {
	for _, e := range entries {
		if !utf8.ValidString(e.Key) {
			return nil, api.Errorf(api.KindBadKey, "key %q is not UTF-8, which JSON and YAML require: dump to a directory", prefix+e.Key)
		}
	}
	return nestBelow("", entries, 0, 1), nil
}

// nestBelow nests the entries below dir, which begin at the index first of all entries.
func nestBelow(dir string, entries []Entry, first, depth int) (members []member) {
	values := map[string]bool{} // "a" is sorted before "a/b"
	for len(entries) > 0 {
		name := entries[0].Key[len(dir):]
		segment, rest, nested := strings.Cut(name, "/")
		if !nested || values[segment] || depth == maxDepth || strings.HasPrefix(rest, base64Name) {
			values[name] = true
			members, entries = append(members, member{name: name, value: entries[0].Value, first: first}), entries[1:]
			first++
			continue
		}
		below, n := dir+segment+"/", 1
		for n < len(entries) && strings.HasPrefix(entries[n].Key, below) && !strings.HasPrefix(entries[n].Key[len(below):], base64Name) {
			n++
		}
		values[segment] = true // a name appears once in a map
		members, entries = append(members, member{name: segment, members: nestBelow(below, entries[:n], first, depth+1), first: first}), entries[n:]
		first += n
	}
	return members
}
