package keyfile

import (
	"regexp"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// A slash in a name is escaped as %2F. A %2F that the name already has becomes %252F, a %252F becomes %25252F, and so on. Other
// percent signs are unchanged. So names and path segments correspond one to one.
var (
	ownEscape     = regexp.MustCompile(`%((?:25)*2F)`)
	escapedEscape = regexp.MustCompile(`%25((?:25)*2F)`)
)

const (
	slashNotice  = "a slash in a name separates path segments, so dump writes nested maps; --escape-slashes keeps such names"
	base64Notice = "dump joins a name that begins with " + base64Name + " to the name of its map"
)

// key returns the key of a name in the map whose keys begin with dir.
func (p *parser) key(dir, name string) string {
	if dir != "" && strings.HasPrefix(name, base64Name) {
		p.note(base64Notice, name)
	}
	if p.escapeSlashes {
		return dir + strings.ReplaceAll(ownEscape.ReplaceAllString(name, "%25$1"), "/", "%2F")
	}
	if strings.Contains(name, "/") {
		p.note(slashNotice, name)
	}
	return dir + name
}

// unescapeNames reverses the escaping of slashes in a tree whose keys begin with dir.
func unescapeNames(dir string, members []member) error {
	for i, m := range members {
		if strings.Contains(m.name, "/") {
			return api.Errorf(api.KindBadKey, "key %q cannot be written as nested maps: omit --escape-slashes", dir+m.name)
		}
		members[i].name = escapedEscape.ReplaceAllString(strings.ReplaceAll(m.name, "%2F", "/"), "%$1")
		if err := unescapeNames(dir+m.name+"/", m.members); err != nil {
			return err
		}
	}
	return nil
}
