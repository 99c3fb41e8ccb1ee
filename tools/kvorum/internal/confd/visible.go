package confd

import (
	"path"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// visible returns the keys as the template sees them: without the prefix r.root, and with their names normalized by cleanName. If
// several keys have the same normalized name, the key that already had that name wins.
func (r *resource) visible(keys keyset.Set) store {
	var clean, cleaned []client.KeyValue
	asWritten := map[string]client.KeyValue{}
	for kv := range keys.List(r.root) {
		name := kv.Key[len(r.root):]
		if (name != "" && name[0] != '/') || !r.selects(kv.Key) {
			continue
		}
		kv.Key = cleanName(name)
		if kv.Key == name {
			clean = append(clean, kv)
		} else {
			cleaned, asWritten[strings.TrimSuffix(name, "/")] = append(cleaned, kv), kv
		}
	}
	return store{keys: keyset.New(keys.Revision(), append(clean, cleaned...)), asWritten: asWritten}
}

// cleanName drops empty and "." segments, as confd does. Unlike confd, it does not resolve "..": a user could otherwise override
// a key that they may not write.
func cleanName(name string) string {
	segments := slices.DeleteFunc(strings.Split(name, "/"), func(s string) bool { return s == "" || s == "." })
	return "/" + strings.Join(segments, "/")
}

// selects reports whether the resource's setting "keys" selects a key that was read for the resource.
//
// In confd, the entry "/app" selects /app and the keys below /app/. With Consul as the backend it also selects /apple, and with
// etcd it does not. Leaving out a key could silently make a template use its default, so /apple is selected here, with a notice.
// The entry "/app/" excludes /apple.
func (r *resource) selects(key string) bool {
	loose := ""
	for i, prefix := range r.prefixes {
		rest, found := strings.CutPrefix(key, prefix)
		switch entry := r.definition.Keys[i]; {
		case !found:
		case rest == "" || rest[0] == '/' || prefix == "/":
			return true
		case !strings.HasSuffix(entry, "/"):
			loose = entry
		}
	}
	if loose != "" && !r.warnedOfNeighbour {
		r.warnedOfNeighbour = true
		r.logf("%q in keys also selects %q, as in confd with Consul but not with etcd: write %q to exclude it", loose, key, path.Clean(loose)+"/")
	}
	return loose != ""
}
